package waiters

import (
	"sync"
	"sync/atomic"
)

// Waiter waits in one list at a time.
type Waiter struct {
	// Notify is called after an arrival, on the goroutine that caused the arrival. It must not block, and may be called again before the
	// waiter has reacted.
	Notify func()

	list       *List
	next, prev *Waiter
}

// List is the set of waiters for one resource. The zero value is ready; any goroutine may use it.
type List struct {
	mu   sync.Mutex             // guards the links of the list and of its waiters
	head atomic.Pointer[Waiter] // changed with mu held
}

// Empty reports whether nobody waits. REQUIRES: nobody can park meanwhile; waiters may leave.
func (l *List) Empty() bool { return l.head.Load() == nil }

// Park adds a waiter that is in no list.
func (l *List) Park(w *Waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	head := l.head.Load()
	w.list, w.prev, w.next = l, nil, head
	if head != nil {
		head.prev = w
	}
	l.head.Store(w)
}

// Leave takes the waiter out of its list; it may be called again.
func (w *Waiter) Leave() {
	l := w.list
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.prev != nil {
		w.prev.next = w.next
	} else {
		l.head.Store(w.next)
	}
	if w.next != nil {
		w.next.prev = w.prev
	}
	w.list, w.prev, w.next = nil, nil, nil
}

// Parked reports whether the waiter is in a list.
func (w *Waiter) Parked() bool { return w.list != nil }

// NotifyAll calls Notify of every waiter in the list.
func (l *List) NotifyAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := l.head.Load(); w != nil; w = w.next {
		w.Notify()
	}
}
