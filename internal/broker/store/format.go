package store

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/entry"
)

// raised is the newest format that the data folder is known to name: see Options.Raise.
type raised struct {
	format atomic.Int64
	mu     sync.Mutex // held by who raises it
}

// Allow makes sure that no program opens the data folder that would pass over a command. It may block: commands of new kinds are written by do, not
// by passes.
func (s *Store) Allow(kind entry.Kind) error {
	format := int64(kind.Format())
	if format <= max(s.raised.format.Load(), 1) || s.opts.Raise == nil {
		return nil
	}
	s.raised.mu.Lock()
	defer s.raised.mu.Unlock()
	if format <= s.raised.format.Load() {
		return nil
	}
	if err := s.opts.Raise(int(format)); err != nil {
		return fmt.Errorf("raise the format of the data folder to %d, which its log needs to %v: %w", format, kind, err)
	}
	s.raised.format.Store(format)
	return nil
}
