package store

import (
	"context"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// resets orders the resets of offsets and the commands that must not follow a reset in the log.
type resets struct {
	mu       sync.Mutex // guards the following
	inFlight map[Pair]int
	blockers map[Pair][]chan struct{} // a channel is closed when its blocker is released
}

// BeginResets announces the offset resets among the commands, and waits until nothing blocks resets of those offsets. The caller stores the
// commands, and then calls end.
func (s *Store) BeginResets(ctx context.Context, commands []entry.Command) (end func(), _ error) {
	pairs := map[Pair]bool{}
	for _, c := range commands {
		if r, ok := c.(*entry.ResetOffsets); ok {
			pairs[Pair{r.Group, r.Topic}] = true
		}
	}
	end = func() { s.resets.end(pairs) }
	for _, released := range s.resets.begin(pairs) {
		select {
		case <-released:
		case <-ctx.Done():
			end()
			return nil, ctx.Err()
		}
	}
	return end, nil
}

func (r *resets) begin(pairs map[Pair]bool) (holds []chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inFlight == nil {
		r.inFlight = map[Pair]int{}
	}
	for pair := range pairs {
		r.inFlight[pair]++
		holds = append(holds, r.blockers[pair]...)
	}
	return holds
}

func (r *resets) end(pairs map[Pair]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for pair := range pairs {
		if r.inFlight[pair]--; r.inFlight[pair] == 0 {
			delete(r.inFlight, pair)
		}
	}
}

// Resetting reports whether a reset of a group's offsets in a topic has begun and not ended.
func (s *Store) Resetting(group, topic string) bool {
	s.resets.mu.Lock()
	defer s.resets.mu.Unlock()
	return s.resets.inFlight[Pair{group, topic}] > 0
}

// BlockResets blocks resets of a group's offsets in a topic until release is called, after the batch is done. It returns nil if a reset is
// in progress.
func (tx *Tx) BlockResets(group, topic string) (release func()) {
	r, pair := &tx.store.resets, Pair{group, topic}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inFlight[pair] > 0 {
		return nil
	}
	if r.blockers == nil {
		r.blockers = map[Pair][]chan struct{}{}
	}
	released := make(chan struct{})
	r.blockers[pair] = append(r.blockers[pair], released)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.blockers[pair] = slices.DeleteFunc(r.blockers[pair], func(c chan struct{}) bool { return c == released })
		if len(r.blockers[pair]) == 0 {
			delete(r.blockers, pair)
		}
		close(released)
	}
}
