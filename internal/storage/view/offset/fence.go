package offset

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
)

// Keys of the fences in the store (part of the on-disk format). They have a prefix of their own, which older releases leave alone:
//
//	'c' group 00 topic 00 queue u32  → the fence, encoded as in its command
const fencePrefix = 'c'

// Fence is the newest fence of a queue; nil when it has none. It must not be changed.
func (t *Table) Fence(queue int32) *entry.Fence {
	if t == nil {
		return nil
	}
	return t.fences[queue]
}

func (t *Table) putFence(f *entry.Fence) {
	if t.fences == nil {
		t.fences = map[int32]*entry.Fence{}
	}
	t.fences[f.Queue] = f
}

// foldFence keeps the fence of a command, unless a newer one came first.
func (v *View) foldFence(t *Table, o *entry.RawOffsets) error {
	f, err := entry.ParseFence(o.Fence)
	if err != nil {
		return err
	}
	if old := t.Fence(f.Queue); f.Queue >= 0 && f.Queue < maxQueues && (old == nil || old.Version <= f.Version) {
		t.putFence(f)
		v.fenced[queueKey{key{string(o.Group), string(o.Topic)}, f.Queue}] = struct{}{}
	}
	return nil
}

// loadFences is called after the offsets are loaded.
func (v *View) loadFences(s *kv.Store) error {
	var bad error
	err := s.Scan([]byte{fencePrefix}, []byte{fencePrefix + 1}, func(k, b []byte) bool {
		group, rest, _ := bytes.Cut(k[1:], []byte{0})
		topic, _, _ := bytes.Cut(rest, []byte{0})
		f, err := entry.ParseFence(b)
		if err != nil {
			bad = fmt.Errorf("offset view: key %q: %w", k, err)
			return false
		}
		if t := v.Of(group, topic); t != nil {
			t.putFence(f)
		} else { // an older release has deleted the offsets
			v.fenced[queueKey{key{string(group), string(topic)}, f.Queue}] = struct{}{}
		}
		return true
	})
	return cmp.Or(bad, err)
}

// checkpointFences returns what writes the fences that have changed.
func (v *View) checkpointFences() (write func(*kv.Batch)) {
	changes := make(map[queueKey]*entry.Fence, len(v.fenced))
	for k := range v.fenced {
		changes[k] = v.Named(k.group, k.topic).Fence(k.queue)
	}
	clear(v.fenced)
	return func(b *kv.Batch) {
		for k, f := range changes {
			if f == nil {
				b.Delete(k.bytes(fencePrefix))
			} else {
				b.Set(k.bytes(fencePrefix), f.Append(nil))
			}
		}
	}
}
