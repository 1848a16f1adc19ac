package stacktag

import (
	"reflect"
	"runtime"
	"sync/atomic"
)

// Tag marks goroutines. The zero value marks none.
type Tag uint64

var last atomic.Uint64

// New returns a tag that differs from all others of the process.
func New() Tag { return Tag(last.Add(1)) }

// Run calls fn, during which [Current] returns t. Goroutines that fn starts have no tag. Calls must not be nested.
func (t Tag) Run(fn func()) {
	switch {
	case t == 0:
		fn()
	case t&1 == 0:
		zeroBit(t>>1, fn)
	default:
		oneBit(t>>1, fn)
	}
}

// Go is Run in a new goroutine.
func (t Tag) Go(fn func()) { go t.Run(fn) }

//go:noinline
func zeroBit(rest Tag, fn func()) { rest.Run(fn) }

//go:noinline
func oneBit(rest Tag, fn func()) { rest.Run(fn) }

func nameOf(fn func(Tag, func())) string {
	return runtime.FuncForPC(reflect.ValueOf(fn).Pointer()).Name()
}

// Current returns the tag of the calling goroutine, or 0.
func Current() (t Tag) {
	stack := make([]uintptr, 128)
	n := runtime.Callers(0, stack)
	for n == len(stack) {
		stack = make([]uintptr, 2*len(stack))
		n = runtime.Callers(0, stack)
	}
	zero, one := nameOf(zeroBit), nameOf(oneBit)
	for frames, more := runtime.CallersFrames(stack[:n]), true; more; { // the innermost call is the highest bit
		var frame runtime.Frame
		switch frame, more = frames.Next(); frame.Function {
		case zero:
			t <<= 1
		case one:
			t = t<<1 | 1
		}
	}
	return t
}
