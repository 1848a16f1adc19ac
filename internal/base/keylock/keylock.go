package keylock

import (
	"context"
	"sync"
)

// Set is the locks. The zero value is ready; any goroutine may unlock a key.
type Set[K comparable] struct {
	mu   sync.Mutex
	held map[K]chan struct{} // nil until somebody waits
}

// take locks a key. If that is held, it returns a channel that is closed when the key is unlocked.
func (s *Set[K]) take(key K) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if unlocked, held := s.held[key]; held {
		if unlocked == nil {
			unlocked = make(chan struct{})
			s.held[key] = unlocked
		}
		return unlocked
	}
	if s.held == nil {
		s.held = map[K]chan struct{}{}
	}
	s.held[key] = nil
	return nil
}

// TryLock locks a key unless it is held, and reports whether it did.
func (s *Set[K]) TryLock(key K) bool { return s.take(key) == nil }

// Lock waits until it has locked a key, or ctx ends.
func (s *Set[K]) Lock(ctx context.Context, key K) error {
	for {
		unlocked := s.take(key)
		if unlocked == nil {
			return nil
		}
		select {
		case <-unlocked:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Unlock undoes Lock or TryLock.
func (s *Set[K]) Unlock(key K) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if unlocked := s.held[key]; unlocked != nil {
		close(unlocked)
	}
	delete(s.held, key)
}
