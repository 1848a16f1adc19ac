package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Older versions took properties that leave no room.
func TestAMessageWithoutRoomIsNotStuck(t *testing.T) {
	for free, to := range map[int]string{0: "%DLQ%G", 100: message.TopicSchedule} {
		b, r := benchBroker(t), *sending.Copy(&message.Record{}, []byte("T"), 0)
		r.Properties = append(benchSend().Properties, "MSG_REGION\x01DefaultRegion\x02TRACE_ON\x01true\x02CLUSTER\x01DefaultCluster\x02"...)
		big := strings.Repeat("v", message.MaxProperties-free-len(r.Properties)-len("big\x01\x02"))
		r.Properties = message.AppendProperty(r.Properties, "big", big)
		sent, err := b.sending.Send(t.Context(), admittedSend, &r)
		require.NoError(t, err)
		require.NoError(t, b.retries.SendBack(t.Context(), &retries.Request{Group: "G", Position: sent.Positions[0], DelayLevel: 1, MaxReconsume: -1}))
		key, _ := message.Property(r.Properties, message.PropertyUniqueKey)
		require.Equal(t, 1, b.copiesOf(t, to, string(key)))
	}
}

func TestAMessageThatIsTooLargeForASmallerRingWaitsAlone(t *testing.T) {
	fs := vfs.NewMem()
	run := func(ring int, f func(b *Broker)) {
		b, _, err := Open(Options{Shard: shard.Options{FS: fs, Dir: "shard", SlowSync: time.Hour, SegmentBytes: 1 << 20, RingBytes: ring}, Config: Defaults()})
		require.NoError(t, err)
		defer func() { require.NoError(t, b.Close()) }()
		f(b)
	}
	run(4<<20, func(b *Broker) {
		require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
		require.NoError(t, b.Admin(tester).PutGroup(t.Context(), entry.DefaultGroup("G")))
		for _, size := range []int{200_000, 1} {
			r := benchSend()
			r.Body = make([]byte, size)
			b.mustSend(t, &r)
		}
		p := b.testPass()
		p.Begin(passBatch())
		_, err := p.pop.Pop(p.b.admittedRead(), &popping.Request{Group: []byte("G"), Topic: []byte("T"), Max: 2})
		batch := p.finish()
		require.NoError(t, err)
		require.NoError(t, b.store.Shard.Do(t.Context(), batch))
	})
	for i, ring := range []int{1 << 20, 4 << 20} {
		run(ring, func(b *Broker) {
			require.NoError(t, b.popping.Tend(t.Context()))
			require.Equal(t, message.QueueOffset(i+1), b.end(message.PopRetryTopicV2("G", "T"), 0))
		})
	}
}
