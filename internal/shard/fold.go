package shard

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/raftlog"
	"github.com/metaqio/metaq/message"
)

// apply folds a committed entry. It is called by the tail's holder, in log order.
func (s *Shard) apply(e raftlog.Entry) error {
	start := time.Now()
	f, own := s.takeFlight(e)
	var err error
	switch {
	case e.Kind != commitlog.KindMessages: // an entry of raft itself
		if e.Kind == commitlog.KindEmpty && e.Size > commitlog.HeaderSize { // it stands for one that the disk has damaged
			err = s.foldLost(e)
		}
		s.folded(e)
	case own:
		err = s.foldOwn(e, f)
	default:
		err = s.foldLog(e)
	}
	if err != nil {
		if own {
			s.refuse(f.batches, fmt.Errorf("%w: %w", ErrStopped, err))
		}
		return err
	}
	s.checkpoint.index, s.checkpoint.term = e.Index, e.Term
	s.Stats.Entries.Add(1)
	s.Stats.Fold.Observe(time.Since(start))
	if own {
		for _, b := range f.batches {
			b.Done(b)
		}
	}
	return nil
}

// takeFlight returns what was proposed as entry e. Proposals that another leader's
// entries replaced are answered as lost.
func (s *Shard) takeFlight(e raftlog.Entry) (flight, bool) {
	for len(s.tail.inflight) > 0 {
		f := s.tail.inflight[0]
		if f.index > e.Index {
			break
		}
		s.tail.inflight = append(s.tail.inflight[:0], s.tail.inflight[1:]...)
		if f.index == e.Index && f.term == e.Term {
			return f, true
		}
		s.refuse(f.batches, ErrLost)
	}
	return flight{}, false
}

// foldOwn folds an entry whose batches are at hand: nothing is parsed, and targets are known.
func (s *Shard) foldOwn(e raftlog.Entry, f flight) error {
	s.state.Lock()
	defer s.state.Unlock()
	at := At{Index: e.Index, Time: f.time}
	for _, b := range f.batches {
		for i := range b.Msgs {
			m := &b.Msgs[i]
			if m.Duplicate {
				continue
			}
			at.Position = b.Position(i)
			counts := m.Target.Append(m.Offset, at.Position, m.Size, m.Tag)
			if counts && !m.Watched {
				continue
			}
			if err := s.foldOdd(at, b, i, counts); err != nil {
				return err
			}
		}
		if err := s.foldWindows(at, b); err != nil {
			return err
		}
		s.foldKeys(at, b)
		s.Stats.Messages.Add(int64(b.stored()))
		s.Stats.Bytes.Add(int64(len(b.Records) - b.cut()))
	}
	at.Position = e.Position
	if err := s.foldOwnCommands(at, f.batches); err != nil {
		return err
	}
	s.folded(e)
	return nil
}

// folded says that the views have an entry. It comes before others may read them: whatever they find there, Applied is behind it.
func (s *Shard) folded(e raftlog.Entry) { s.applied.Store(int64(e.Position) + int64(e.Size)) }

// foldKeys gives the keys of a batch to the key index.
func (s *Shard) foldKeys(at At, b *Batch) {
	if s.opts.Keys == nil {
		return
	}
	for _, k := range b.Keys {
		if m := &b.Msgs[k.Msg]; !m.Gone && !m.Duplicate {
			at.Position = b.Position(int(k.Msg))
			s.opts.Keys.Append(k.Hash, at)
		}
	}
}

// foldOdd folds a message that the quick way does not do: its target is out of date, or further views want it.
func (s *Shard) foldOdd(at At, b *Batch, i int, counts bool) error {
	m := &b.Msgs[i]
	record := b.Records[m.Start : m.Start+m.Size]
	stampOne(record, b, i) // the batch's own copy still has its holes
	counts, err := s.foldRecord(at, record, counts)
	m.Gone = !counts
	return err
}

// foldRecord folds a record by name, if it is not known to count, and gives it to the views that watch.
func (s *Shard) foldRecord(at At, record []byte, counts bool) (bool, error) {
	r := &s.tail.record
	err := at.parse(r, record)
	if err != nil {
		s.passOverRecord(at.Position, err)
		return false, nil
	}
	if !counts {
		if counts, err = s.opts.Queues.FoldRecord(at, r); err != nil {
			return false, err
		}
	}
	if !counts {
		s.Stats.Dropped.Add(1)
		return false, nil
	}
	return true, s.foldWatched(at, r)
}

func stampOne(r []byte, b *Batch, i int) {
	be, m := binary.BigEndian, &b.Msgs[i]
	be.PutUint64(r[message.RecordQueueOffsetAt:], uint64(m.Offset))
	be.PutUint64(r[message.RecordPositionAt:], uint64(b.Position(i)))
	be.PutUint64(r[m.TimeAt:], uint64(b.Time))
}

// foldWatched gives a record that counts to all other views that want records.
func (s *Shard) foldWatched(at At, r *Record) error {
	for _, v := range s.records {
		if _, err := v.FoldRecord(at, r); err != nil {
			return err
		}
	}
	return nil
}
