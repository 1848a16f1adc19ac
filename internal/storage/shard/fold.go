package shard

import (
	"fmt"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// apply folds a committed entry. It is called by the log writer, in log order.
func (s *Shard) apply(e raftlog.Entry) error {
	start := clock()
	f, own := s.takeProposal(e)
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
	s.Stats.Fold.Observe(clock() - start)
	if own {
		for _, b := range f.batches {
			b.Done(b)
		}
	}
	return nil
}

// takeProposal returns what was proposed as entry e. Proposals that another leader's
// entries replaced are answered as lost.
func (s *Shard) takeProposal(e raftlog.Entry) (proposal, bool) {
	for len(s.tail.proposals) > 0 {
		f := s.tail.proposals[0]
		if f.index > e.Index && f.term >= e.Term { // nothing of an earlier term can follow
			break
		}
		s.tail.proposals = append(s.tail.proposals[:0], s.tail.proposals[1:]...)
		if f.index == e.Index && f.term == e.Term {
			return f, true
		}
		s.refuse(f.batches, ErrLost)
	}
	return proposal{}, false
}

// foldOwn folds an entry whose batches are at hand: nothing is parsed, and targets are known.
func (s *Shard) foldOwn(e raftlog.Entry, f proposal) error {
	s.state.Lock()
	defer s.state.Unlock()
	at := At{Index: e.Index, Time: f.time}
	for _, b := range f.batches {
		for i := range b.Msgs {
			m := &b.Msgs[i]
			if m.Omitted {
				continue
			}
			at.Position = b.Position(i)
			if m.Size >= commitlog.LargeRecord {
				s.large.add(at.Position, int(m.Size))
			}
			counts := m.Target.Append(m.Offset, at.Position, m.Size, m.Tag, TimesOf(b.Record(i)))
			if counts && !m.Watched {
				continue
			}
			if err := s.foldSlowPath(at, b, i, counts); err != nil {
				return err
			}
		}
		for _, v := range s.batched {
			if v.FoldBatch(at, e.Term, b) {
				continue
			}
			if err := foldRecords(v, at, b); err != nil {
				return err
			}
		}
		if len(b.omitted) > 0 {
			s.Stats.Duplicates.Add(int64(len(b.omitted)))
		}
		s.foldKeys(at, b)
		s.Stats.Messages.Add(int64(b.stored()))
		s.Stats.Bytes.Add(int64(len(b.Records) - b.cut()))
	}
	if invariants {
		if err := s.compareFolds(e, f.batches); err != nil {
			return err
		}
	}
	at.Position = e.Position
	if err := s.foldOwnCommands(at, f.batches); err != nil {
		return err
	}
	s.folded(e)
	return nil
}

// foldRecords shows a view each record of a batch that counts.
func foldRecords(v RecordView, at At, b *Batch) error {
	for i := range b.Msgs {
		if b.Msgs[i].Gone || b.Msgs[i].Omitted {
			continue
		}
		at.Position = b.Position(i)
		if _, err := FoldBytes(v, at, b.Record(i)); err != nil && !isUnreadable(err) {
			return err
		}
	}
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
		if m := &b.Msgs[k.Msg]; !m.Gone && !m.Omitted {
			at.Position = b.Position(int(k.Msg))
			s.opts.Keys.Append(k.Hash, at)
		}
	}
}

// foldSlowPath folds a message that the fast path cannot handle, because its target is out of date or other views watch it.
func (s *Shard) foldSlowPath(at At, b *Batch, i int, counts bool) error {
	m := &b.Msgs[i]
	record := b.Record(i)
	m.byName = !counts
	counts, err := s.foldRecord(at, record, counts, s.unbatched)
	m.Gone = !counts
	return err
}

// foldRecord folds a record by name, if it is not known to count, and gives it to watchers.
func (s *Shard) foldRecord(at At, record []byte, counts bool, watchers []Watcher) (bool, error) {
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
	for _, v := range watchers {
		if _, err := v.FoldRecord(at, r); err != nil {
			return true, err
		}
	}
	return true, nil
}
