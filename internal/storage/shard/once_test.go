package shard_test

import (
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
)

// onceRig is a shard with topic D, which stores once.
func onceRig(t *testing.T, set setup) (*replica, *simOnce) {
	t.Helper()
	r := mustOpen(t, set)
	topic := putTopic("D", simQueues)
	topic.Topic.Attributes = map[string]string{dedup.AttributeMode: "unique-key"}
	r.command(t, topic)
	return r, newSimOnce(newWorld(1))
}

// together submits batches that are processed at the same time, each with the messages of some keys.
func together(r *replica, o *simOnce, keys ...[]string) []*shard.Batch {
	batches := make([]*shard.Batch, len(keys))
	for i := range keys {
		batches[i] = &shard.Batch{Done: func(*shard.Batch) {}}
		for _, key := range keys[i] {
			o.add(r, batches[i], key)
		}
	}
	first := &shard.Batch{Done: func(*shard.Batch) { // the tail is held meanwhile
		for _, b := range batches {
			r.Submit(b)
		}
	}}
	first.Command(putTopic("other", 1))
	r.Submit(first)
	return batches
}

func TestDuplicatesThatComeTogether(t *testing.T) {
	r, o := onceRig(t, setup{fs: vfs.NewMem()})
	b := together(r, o, []string{"a", "b", "a"}, []string{"b", "a"}, []string{"b", "c"}, []string{"c"})
	for _, b := range b {
		require.NoError(t, b.Err)
	}
	require.Equal(t, int64(3), r.Stats.Messages.Load())
	require.Equal(t, int64(5), r.Stats.Duplicates.Load())
	at := func(i, k int) shard.Location {
		if d, ok := b[i].Omitted(k); ok {
			require.Equal(t, d.Offset, b[i].Msgs[k].Offset)
			require.Equal(t, d.Position, b[i].Position(k))
			return d
		}
		return shard.Location{Position: b[i].Position(k), Offset: b[i].Msgs[k].Offset, Queue: queueOf(b[i], k)}
	}
	require.Equal(t, at(0, 0), at(0, 2))
	require.Equal(t, at(0, 0), at(1, 1))
	require.Equal(t, at(0, 1), at(1, 0))
	require.Equal(t, at(0, 1), at(2, 0))
	require.Equal(t, at(2, 1), at(3, 0))
	o.ack(b[0], []string{"a", "b", "a"})
	o.ack(b[2], []string{"b", "c"})
	require.NoError(t, o.check(&node{r: r}), "each is where its sender was told")
	b = together(r, o, []string{"a"}, []string{"c", "b"})
	require.Equal(t, int64(8), r.Stats.Duplicates.Load(), "also when there is nothing to be stored")
	require.NoError(t, r.Close())
}

// A message that the disk had no room for was not there: when it is sent again, it is no duplicate. Neither does anybody
// get the place of one that was refused.
func TestWhatWasRefusedIsNoFirst(t *testing.T) {
	disk := &full{}
	disk.left.Store(1 << 40)
	r, o := onceRig(t, setup{fs: errorfs.Wrap(vfs.NewMem(), disk), segment: 64 << 10})
	b := together(r, o, []string{"a"})
	require.NoError(t, b[0].Err)
	disk.times.Store(1 << 40)
	disk.left.Store(0)
	for _, b := range together(r, o, []string{"b", "a"}, []string{"b"}, []string{"c"}) {
		require.ErrorIs(t, b.Err, shard.ErrFull)
	}
	disk.left.Store(1 << 40)
	b = together(r, o, []string{"c", "b"}, []string{"b", "a"})
	require.Equal(t, []bool{false, false}, []bool{b[0].Msgs[0].Omitted, b[0].Msgs[1].Omitted})
	require.Equal(t, []bool{true, true}, []bool{b[1].Msgs[0].Omitted, b[1].Msgs[1].Omitted})
	o.ack(b[0], []string{"c", "b"})
	o.ack(b[1], []string{"b", "a"})
	require.NoError(t, o.check(&node{r: r}))
	require.Equal(t, int64(3), r.Stats.Messages.Load())
	require.NoError(t, r.Close())
}

// coldDisk is a disk in memory that says that it is none: whatever is not in the ring has to be read.
type coldDisk struct {
	vfs.FS
	null *os.File
}

type coldFile struct {
	vfs.File
	null *os.File
}

func (f coldFile) Fd() uintptr { return f.null.Fd() }

func (d coldDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, o...)
	return coldFile{f, d.null}, err
}

// A message that may be like one on the disk waits for it off the tail, with its batch; the next ones overtake it.
func TestDuplicatesOfWhatIsOnTheDisk(t *testing.T) {
	null, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer null.Close()
	r, o := onceRig(t, setup{fs: coldDisk{vfs.NewMem(), null}})
	b := together(r, o, []string{"a", "b"})
	require.NoError(t, b[0].Err)
	o.ack(b[0], []string{"a", "b"})
	large := []string{"large 1", "large 2", "large 3", "large 4"} // together more than a batch brings along
	o.body = r.MaxBatch() / 2
	for _, key := range large {
		b := together(r, o, []string{key})
		require.NoError(t, b[0].Err)
		o.ack(b[0], []string{key})
	}
	o.body = 0
	r.command(t, putTopic("T", 1))
	for range 40 { // more than the ring holds
		filler := &shard.Batch{}
		require.True(t, r.add(filler, "T", 0, strings.Repeat("x", 60<<10)))
		require.NoError(t, r.submit(filler).Err)
	}
	require.False(t, r.Log().Resident(b[0].Position(0), 4))

	keys := append([]string{"c", "c", "a", "d", "b", "a"}, large...)
	done := make(chan struct{})
	again := &shard.Batch{Done: func(*shard.Batch) { close(done) }}
	for _, key := range keys {
		o.add(r, again, key)
	}
	r.Submit(again)
	<-done
	require.NoError(t, again.Err)
	o.ack(again, keys)
	for i, want := range []bool{false, true, true, false, true, true, true, true, true, true} {
		require.Equal(t, want, again.Msgs[i].Omitted, "%d", i)
	}
	require.NoError(t, o.check(&node{r: r}))
	require.NoError(t, r.Close())
}
