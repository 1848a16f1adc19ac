package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const lightQueue = message.LightPrefix + "a"

// addClaiming adds a message to topic D that is stored once and stands in lightQueue.
func (r *replica) addClaiming(b *shard.Batch, key string) {
	digits := strings.Repeat("0", message.LightOffset)
	props := fmt.Appendf(nil, "%s\x01%s\x02%s\x01%s\x02UNIQ_KEY\x01%s\x02", message.PropertyMultiDispatch, lightQueue, message.PropertyMultiQueueOffset, digits, key)
	r.addRecord(b, 0, &message.Record{Topic: []byte("D"), Body: []byte(key), Properties: props})
	indexKey(b, "D", key)
	b.Epoch = r.windows.Epoch()
	b.Claims = append(b.Claims,
		r.queues.Topic([]byte(lightQueue)).Queues[0].Claim(len(b.Msgs)-1, bytes.LastIndex(b.Records, []byte(digits))),
		r.windows.Of([]byte("D")).Claim(len(b.Msgs)-1, dedup.Hash([]byte(key)), len(b.Records)-len(key)-1, len(key)))
}

// Messages that are sent to a light queue and those that name it share its offsets; duplicates and refused ones take none.
func TestALightQueueIsNumberedInTheOrderOfTheLog(t *testing.T) {
	disk := &full{}
	disk.left.Store(1 << 40)
	r, _ := onceRig(t, setup{fs: errorfs.Wrap(vfs.NewMem(), disk)})
	defer r.Close()
	r.command(t, &entry.PutLights{Names: []string{lightQueue}})
	send := func() *shard.Batch {
		b := &shard.Batch{}
		r.add(b, lightQueue, 0, "first")
		r.addClaiming(b, "a")
		r.addClaiming(b, "a")
		r.add(b, lightQueue, 0, "third")
		r.addClaiming(b, "b")
		return r.submit(b)
	}
	disk.times.Store(1 << 40)
	disk.left.Store(0)
	require.ErrorIs(t, send().Err, shard.ErrFull)
	disk.left.Store(1 << 40)
	b := send()
	require.NoError(t, b.Err)
	var got [8]queue.Entry
	n, err := r.queues.Topic([]byte(lightQueue)).Queues[0].Read(0, got[:])
	require.NoError(t, err)
	require.Equal(t, 4, n)
	for off, i := range []int{0, 1, 3, 4} {
		require.EqualValues(t, off, got[off].Offset)
		require.Equal(t, b.Position(i), got[off].Position)
	}
}

func TestALeaderThatFoldsOtherwiseThanAFollowerStops(t *testing.T) {
	for want, spoil := range map[string]func(*replica, *shard.Batch){
		"its tag":        func(_ *replica, b *shard.Batch) { b.Msgs[0].Tag++ },
		"its keys":       func(_ *replica, b *shard.Batch) { b.Keys = nil },
		"or time":        func(_ *replica, b *shard.Batch) { b.Msgs[0].TimeAt -= 16 },
		"its queue":      func(r *replica, b *shard.Batch) { b.Msgs[0].Target = r.queues.Target([]byte("D"), 1) },
		"*queue.Records": func(_ *replica, b *shard.Batch) { b.Msgs[0].Watched = false },
		"*dedup.View":    func(_ *replica, b *shard.Batch) { b.Claims[1].Value++ },
		"to *dedup.View": func(_ *replica, b *shard.Batch) { b.Claims = b.Claims[:1] },
		"*txn.View":      func(r *replica, b *shard.Batch) { r.add(b, message.TopicHalf, 0, "half") },
	} {
		r, _ := onceRig(t, setup{fs: vfs.NewMem(), keys: true})
		r.command(t, &entry.PutLights{Names: []string{lightQueue}})
		r.command(t, putTopic(message.TopicHalf, 1))
		b := &shard.Batch{}
		r.addClaiming(b, "a")
		spoil(r, b)
		require.ErrorIs(t, r.submit(b).Err, shard.ErrDiverged, want)
		require.ErrorContains(t, r.failed, want)
		require.NoError(t, r.Close())
	}
}
