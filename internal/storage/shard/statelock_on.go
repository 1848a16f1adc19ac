//go:build invariants

package shard

import (
	"bytes"
	"log"
	"runtime"
	"runtime/debug"
	"sync"
)

// stateLock guards the views, and ends the process if a goroutine takes the read lock twice. That deadlocks only when a writer arrives
// between the two calls, which tests rarely see. Builds with -race omit the check, because its mutex would hide races between readers.
type stateLock struct {
	sync.RWMutex

	mu      sync.Mutex // guards the following
	readers map[goroutineID]bool
	trace   [32]byte
}

// goroutineID is the beginning of a stack trace, such as "goroutine 7 ".
type goroutineID [32]byte

// caller identifies the calling goroutine. REQUIRES: mu held.
func (l *stateLock) caller() (id goroutineID) {
	name, _, _ := bytes.Cut(l.trace[:runtime.Stack(l.trace[:], false)], []byte("["))
	copy(id[:], name)
	return id
}

// setReading records whether the calling goroutine has the read lock, and ends the process unless the goroutine's state was as expected.
func (l *stateLock) setReading(expected, reading bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := l.caller()
	if l.readers[id] != expected {
		log.Fatalf("a goroutine takes the state lock twice, or releases the lock of another goroutine:\n%s", debug.Stack())
	}
	if !reading {
		delete(l.readers, id)
		return
	}
	if l.readers == nil {
		l.readers = map[goroutineID]bool{}
	}
	l.readers[id] = true
}

func (l *stateLock) assertNotHeld() { l.setReading(false, false) }

func (l *stateLock) RLock() {
	l.setReading(false, true)
	l.RWMutex.RLock()
}

func (l *stateLock) RUnlock() {
	l.setReading(true, false)
	l.RWMutex.RUnlock()
}
