package queue

import (
	"bytes"
	"strconv"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Records is the part of the view that looks into records: it finds out which light queues a message stands in, and which records retained queues
// need when the log has them no more. It is a view of its own for the shard, since most messages are indexed without their records.
type Records struct{ v *View }

// Records is folded after the view itself.
func (v *View) Records() *Records { return &Records{v} }

// Load implements shard.View: the view itself has everything.
func (*Records) Load(*kv.Store) error { return nil }

// Checkpoint implements shard.View.
func (*Records) Checkpoint() (write func(*kv.Batch), done func()) {
	return func(*kv.Batch) {}, func() {}
}

// Watches implements shard.Watcher.
func (f *Records) Watches(topic []byte) bool { return f.v.lights > 0 && message.HasLights(topic) }

// FoldRecord implements shard.RecordView.
func (f *Records) FoldRecord(at shard.At, r *shard.Record) (bool, error) {
	if !f.Watches(r.Topic) {
		return true, nil
	}
	names, _ := message.Property(r.Properties, message.PropertyMultiDispatch)
	offsets, _ := message.Property(r.Properties, message.PropertyMultiQueueOffset)
	tag := message.TagHash(r.Tags)
	for len(names) > 0 && len(offsets) > 0 {
		var name, offset []byte
		name, names, _ = bytes.Cut(names, []byte{message.LightSeparator})
		offset, offsets, _ = bytes.Cut(offsets, []byte{message.LightSeparator})
		t := f.v.topics[string(name)]
		off, err := strconv.ParseInt(string(offset), 10, 64)
		if err == nil && off >= 0 && t != nil && t.kind == light { // else it is deleted, or was when the message came
			if t.Queues[0].Append(message.QueueOffset(off), at.Position, at.Size, tag, r.Times()) && f.v.lightAppended != nil {
				f.v.lightAppended(t.Name)
			}
		}
	}
	return true, nil
}

// Agrees implements shard.Comparer.
func (f *Records) Agrees(b *shard.Batch, i int, r *shard.Record) bool {
	if b.Msgs[i].Watched || !f.Watches(r.Topic) {
		return true
	}
	names, _ := message.Property(r.Properties, message.PropertyMultiDispatch)
	offsets, _ := message.Property(r.Properties, message.PropertyMultiQueueOffset)
	return len(names) == 0 || len(offsets) == 0
}
