package keylock

import (
	"context"
	"sync"
)

// Set is a set of locks, one for each key. The zero value is ready; any goroutine may unlock a key.
type Set[K comparable] struct {
	mu     sync.Mutex
	locked map[K]chan struct{} // nil until somebody waits
}

// take locks a key and returns nil. If the key is already locked, take returns a channel that is closed when the key is unlocked.
func (s *Set[K]) take(key K) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if unlocked, held := s.locked[key]; held {
		if unlocked == nil {
			unlocked = make(chan struct{})
			s.locked[key] = unlocked
		}
		return unlocked
	}
	if s.locked == nil {
		s.locked = map[K]chan struct{}{}
	}
	s.locked[key] = nil
	return nil
}

// TryLock locks a key unless it is already locked, and reports whether it succeeded.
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
	if unlocked := s.locked[key]; unlocked != nil {
		close(unlocked)
	}
	delete(s.locked, key)
}
