package shard

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// A leader folds from what its batches say of their records, and parses nothing. A follower and a restart have only the records. With the build tag
// invariants, and with the race detector, the leader reads each entry as they would, and stops if the views would be told anything else.

// ErrDiverged means that a batch does not describe its records.
var ErrDiverged = errors.New("the leader folds something else than its log says")

// Comparer is a [Watcher] that the leader does not show every record that it watches.
type Comparer interface {
	// Agrees reports whether message i of a batch has had the effect that its record has in FoldRecord.
	Agrees(b *Batch, i int, r *Record) bool
}

// compareFolds checks the batches of an entry against its frame. REQUIRES: state held; their messages are folded, their commands are not.
func (s *Shard) compareFolds(e raftlog.Entry, batches []*Batch) error {
	f, err := s.readFrame(e)
	if err != nil {
		return err
	}
	n := &s.tail.compared
	n.look(&f, s.opts.Keys)
	if n.err != nil {
		return nil // what cannot be read says nothing
	}
	msgs, hashes := n.msgs, n.hashes
	for _, b := range batches {
		keys := b.Keys
		for i := range b.Msgs {
			k := 0
			for k < len(keys) && int(keys[k].Msg) == i {
				k++
			}
			own := keys[:k]
			keys = keys[k:]
			if b.Msgs[i].Omitted {
				continue
			}
			what := s.difference(b, i, &msgs[0])
			if s.opts.Keys != nil && !slices.EqualFunc(own, hashes[:msgs[0].keys], func(k Key, h uint64) bool { return k.Hash == h }) {
				what = "its keys"
			}
			if what != "" {
				return fmt.Errorf("%w: the message at %d differs in %s", ErrDiverged, b.Position(i), what)
			}
			msgs, hashes = msgs[1:], hashes[msgs[0].keys:]
		}
	}
	return nil
}

// difference names what the log says otherwise of message i of a batch, if anything.
func (s *Shard) difference(b *Batch, i int, logged *parsedMsg) string {
	m, r, at := &b.Msgs[i], &s.tail.record, At{}
	switch {
	case at.parse(r, logged.record) != nil || !bytes.Equal(b.Record(i), logged.record):
		return "its size or its bytes"
	case m.Offset != logged.offset || r.Position != b.Position(i) || r.StoreTime != b.Time && !b.KeepsTimes:
		return "its offset, position or time"
	case m.Tag != logged.tag:
		return "its tag"
	case m.Gone:
		return ""
	case !m.byName && m.Target != s.opts.Queues.Target(r.Topic, logged.queueID):
		return "its queue"
	}
	for _, v := range s.records {
		c, ok := v.(Comparer)
		if ok && !c.Agrees(b, i, r) || !ok && !m.Watched && v.Watches(r.Topic) {
			return fmt.Sprintf("what it is to %T", v)
		}
	}
	return ""
}
