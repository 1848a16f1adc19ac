package shard

import (
	"log/slog"
	"slices"

	"github.com/metaqio/metaq/message"
)

// Admitter is a view that helps to decide what the leader stores. The log writer passes it batches in log order, before they are written
// and without the state lock. Admitters among [Options.Views] see the batches that have claims; [Options.Queues] comes last and sees all.
//
// An admitter's state about uncommitted batches is valid for one term, because a replica leads only after folding all earlier entries.
type Admitter interface {
	// Admit may fill in parts of records and omit messages ([Batch.Omit]). After [ErrCold] it keeps nothing of the batch, and returns the
	// positions of the records that it needs. The shard reads these in the background and submits the batch again.
	Admit(b *Batch, a *Admission) (needs []message.Position)
	// Withdraw takes back the newest batch that it admitted, which will not be stored.
	Withdraw(b *Batch)
}

// Claim is a message's request to an [Admitter]. Only that admitter creates and reads the claim.
type Claim struct {
	On      any // a pointer, by whose type an admitter knows its claims
	Value   uint64
	Msg     int32 // number of the message
	At, Len int32 // a part of Batch.Records
}

// Admission is the shard's state that an [Admitter] may use.
type Admission struct {
	Term uint64
	Now  func() int64 // ms
	Log  *slog.Logger

	shard  *Shard
	record []byte // that was read last
}

// admit shows batches to the admitters. It returns those that have something to be stored, and those that have nothing left. One that waits for the disk
// is in neither.
func (s *Shard) admit(batches []*Batch) (rest, emptied []*Batch) {
	a := &s.tail.admission
	a.Term = s.node.Term()
	rest = batches[:0]
	for _, b := range batches {
		switch {
		case !s.admitOne(b, a):
		case len(b.omitted) > 0 && b.stored() == 0 && len(b.Commands) == 0:
			emptied = append(emptied, b)
		default:
			rest = append(rest, b)
		}
	}
	return rest, emptied
}

// admitOne passes a batch to the admitters. It returns false if the batch has to wait for records from the disk.
func (s *Shard) admitOne(b *Batch, a *Admission) bool {
	admitters := s.admittersOf(b)
	for i, v := range admitters {
		if needs := v.Admit(b, a); len(needs) > 0 {
			b.withdraw(admitters[:i])
			s.fetch(b, needs)
			return false
		}
	}
	b.fillSlots()
	return true
}

func (s *Shard) admittersOf(b *Batch) []Admitter {
	if len(b.Claims) == 0 {
		return s.admitters[len(s.admitters)-1:]
	}
	return s.admitters
}

// withdraw makes the batch what it was before some admitters saw it.
func (b *Batch) withdraw(from []Admitter) {
	for _, v := range slices.Backward(from) {
		v.Withdraw(b)
	}
	for _, o := range b.omitted {
		b.Msgs[o.msg].Omitted = false
	}
	clear(b.omitted)
	b.omitted = b.omitted[:0]
}

// answerEmptied answers batches that have nothing to be stored when all proposals are committed, for their substitutes may be in these.
func (s *Shard) answerEmptied(batches []*Batch) {
	for _, b := range batches {
		b.Time = s.opts.Now()
		for i := range b.omitted {
			b.locate(i)
		}
	}
	if n := len(s.tail.proposals); n > 0 {
		p := &s.tail.proposals[n-1]
		p.batches = append(p.batches, batches...)
		return
	}
	for _, b := range batches {
		s.Stats.Duplicates.Add(int64(len(b.omitted)))
		b.Done(b)
	}
}
