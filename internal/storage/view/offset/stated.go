package offset

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
)

// Keys of the stated commits in the store (part of the on-disk format):
//
//	'C' group 00 topic 00 queue u32  → the commit, encoded as in its command
const statedPrefix = 'C'

// Stated returns the last folded commit of a queue as its client has stated it. ok is false if the queue has none.
func (t *Table) Stated(queue int32) (_ entry.StatedCommit, ok bool) {
	if t != nil && t.stated[queue] != nil {
		return *t.stated[queue], true
	}
	at := t.folded(queue)
	return entry.PlainCommit(at), at != None
}

// MetadataBytes is the size of the metadata of all stated commits.
func (v *View) MetadataBytes() int { return v.metadataBytes }

// setStated replaces the stated commit of a queue. nil removes it.
func (v *View) setStated(t *Table, queue int32, c *entry.StatedCommit) {
	old := t.stated[queue]
	if old == nil && c == nil {
		return
	}
	v.restated[queueKey{t.key, queue}] = struct{}{}
	if old != nil {
		v.metadataBytes -= len(old.Metadata)
	}
	if c == nil {
		delete(t.stated, queue)
		return
	}
	if t.stated == nil {
		t.stated = map[int32]*entry.StatedCommit{}
	}
	t.stated[queue] = c
	v.metadataBytes += len(c.Metadata)
}

// loadStated is called after the offsets are loaded.
func (v *View) loadStated(s *kv.Store) error {
	var bad error
	err := s.Scan([]byte{statedPrefix}, []byte{statedPrefix + 1}, func(k, b []byte) bool {
		group, rest, _ := bytes.Cut(k[1:], []byte{0})
		topic, queue, _ := bytes.Cut(rest, []byte{0})
		t := v.Of(group, topic)
		c, err := entry.ParseStatedCommit(b)
		if err != nil || t == nil || len(queue) != 4 {
			bad = fmt.Errorf("offset view: key %q: %w", k, cmp.Or(err, entry.ErrMalformed))
			return false
		}
		v.setStated(t, int32(binary.BigEndian.Uint32(queue)), c)
		return true
	})
	clear(v.restated)
	return cmp.Or(bad, err)
}

// checkpointStated returns what writes the stated commits that have changed.
func (v *View) checkpointStated() (write func(*kv.Batch)) {
	changes := make(map[queueKey]*entry.StatedCommit, len(v.restated))
	for k := range v.restated {
		changes[k] = nil
		if t := v.Named(k.group, k.topic); t != nil {
			changes[k] = t.stated[k.queue]
		}
	}
	clear(v.restated)
	return func(b *kv.Batch) {
		for k, c := range changes {
			if c == nil {
				b.Delete(k.bytes(statedPrefix))
			} else {
				b.Set(k.bytes(statedPrefix), c.Append(nil))
			}
		}
	}
}
