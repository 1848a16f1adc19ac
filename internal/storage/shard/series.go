package shard

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// ErrPartial is the error of the batches of a series that have failed after earlier ones were stored.
var ErrPartial = errors.New("only the first messages were stored")

// SubmitSeries is [Shard.SubmitAsync] for batches that are too large for one entry together. No other batch comes between them, and none is
// stored after one has failed. Their Done functions are called in order, when all have completed. REQUIRES: no batch of several has claims,
// because such a batch may be overtaken while it waits for the disk.
func (s *Shard) SubmitSeries(batches []*Batch) {
	all := &series{batches: slices.Clone(batches)}
	for i, b := range batches {
		all.done, b.Done = append(all.done, b.Done), all.complete
		if i > 0 {
			b.previous = batches[i-1]
		}
	}
	s.mu.Lock()
	if stopped := s.stopped; stopped != nil {
		s.mu.Unlock()
		s.refuse(all.batches, stopped)
		return
	}
	for _, b := range batches {
		s.accept(b)
	}
	s.unlockAndWrite(s.opts.Manual, nil)
}

// series delays the Done functions of its batches, because an owner may reuse a batch that the next one still refers to.
type series struct {
	batches   []*Batch
	done      []func(*Batch)
	completed atomic.Int32
}

func (s *series) complete(*Batch) {
	if int(s.completed.Add(1)) < len(s.batches) {
		return
	}
	begun := s.batches[0].Err == nil
	for i, b := range s.batches {
		if begun && b.Err != nil {
			b.Err = fmt.Errorf("%w: %w", ErrPartial, b.Err)
		}
		b.Done, b.previous = s.done[i], nil
		b.Done(b)
	}
}
