package panics

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Error is a panic that was recovered.
type Error struct {
	Cause any
	Stack []byte // of the goroutine that has panicked
}

func (e *Error) Error() string { return fmt.Sprintf("panic: %v\n%s", e.Cause, e.Stack) }

// From converts the result of recover, which may be nil. The deferred function must call it, so that the stack shows the panic.
func From(recovered any) *Error {
	if e, passedOn := recovered.(*Error); passedOn || recovered == nil {
		return e
	}
	return &Error{recovered, debug.Stack()}
}

// Log writes the panic to a log.
func (e *Error) Log(log *slog.Logger) {
	log.Error("serving a client has panicked", "cause", fmt.Sprint(e.Cause), "stack", string(e.Stack))
}

// Catch calls f, and returns its panic or nil.
func Catch(f func()) (caught *Error) {
	defer func() { caught = From(recover()) }()
	f()
	return nil
}

func logged(log *slog.Logger, f func()) func() {
	return func() {
		if e := Catch(f); e != nil {
			e.Log(log)
		}
	}
}

// AfterFunc is [time.AfterFunc], and logs a panic of f.
func AfterFunc(log *slog.Logger, d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, logged(log, f))
}

// Tasks is a [sync.WaitGroup] that logs the panics of its goroutines.
type Tasks struct{ sync.WaitGroup }

// Go calls f in a new goroutine.
func (t *Tasks) Go(log *slog.Logger, f func()) { t.WaitGroup.Go(logged(log, f)) }

// Group is a [sync.WaitGroup] whose Wait repeats the first panic of its goroutines.
type Group struct {
	running sync.WaitGroup
	first   atomic.Pointer[Error]
}

// Go calls f in a new goroutine.
func (g *Group) Go(f func()) {
	g.running.Go(func() {
		if e := Catch(f); e != nil {
			g.first.CompareAndSwap(nil, e)
		}
	})
}

// Wait returns when all goroutines have ended, or panics with an [*Error].
func (g *Group) Wait() {
	g.running.Wait()
	if e := g.first.Swap(nil); e != nil {
		panic(e)
	}
}

// Parallel calls f with each number below n, in at most so many goroutines at a time. The calling goroutine is one of them, and gets their panics.
func Parallel(n, goroutines int, f func(i int)) {
	if n == 1 {
		f(0)
		return
	}
	var next atomic.Int64
	work := func() {
		for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
			f(i)
		}
	}
	var workers Group
	defer workers.Wait()
	for range min(n, goroutines) - 1 {
		workers.Go(func() {
			growStack(0)
			work()
		})
	}
	work()
}

// growStack enlarges a new goroutine's stack at once. Deep in a request, the runtime would copy and adjust all frames several times.
//
//go:noinline
func growStack(i int) byte {
	var frame [12 << 10]byte
	return frame[i]
}
