package commitlog

import "sync/atomic"

// windows of a scan that are in use at once: one for each goroutine, and one to spare.
const windows = 4

// relay has other goroutines look at the frames of a scan, and take them, while the scan goes on. Frames lie in the windows that the scanner reads:
// there are a few, and one is read into again when all frames in it were taken.
type relay struct {
	lot    frameBatch // of the window that is being scanned
	full   chan frameBatch
	done   chan frameBatch
	failed atomic.Bool
	err    error // of take; for who has seen done closed
}

// frameBatch is a read buffer with the frames that lie in it.
type frameBatch struct {
	window []byte
	frames []Frame
}

// newRelay begins to hand frames to take, in order, until it fails. look, if there is one, is called with each before, from yet
// another goroutine.
func newRelay(look func(*Frame) any, take func(*Frame) error) *relay {
	r := &relay{full: make(chan frameBatch, windows), done: make(chan frameBatch, windows)}
	for range windows - 1 {
		r.done <- frameBatch{}
	}
	seen := r.full
	if look != nil {
		seen = make(chan frameBatch, windows)
		go func() {
			defer close(seen)
			for l := range r.full {
				for i := range l.frames {
					l.frames[i].Seen = look(&l.frames[i])
				}
				seen <- l
			}
		}()
	}
	go func() {
		defer close(r.done)
		for l := range seen {
			for i := 0; i < len(l.frames) && r.err == nil; i++ {
				r.err = take(&l.frames[i])
			}
			r.failed.Store(r.err != nil)
			r.done <- l
		}
	}()
	return r
}

// add puts a frame of the scanner's window on its way. It returns false when there is no use in more.
func (r *relay) add(f Frame) bool {
	r.lot.frames = append(r.lot.frames, f)
	return !r.failed.Load()
}

// exchange implements scanner.exchange.
func (r *relay) exchange(window []byte) []byte {
	if len(r.lot.frames) == 0 {
		return window
	}
	r.lot.window = window
	r.full <- r.lot
	r.lot = <-r.done
	r.lot.frames = r.lot.frames[:0]
	return r.lot.window
}

// finish waits until all frames were taken, and returns the error that ended that early.
func (r *relay) finish() error {
	r.full <- r.lot
	close(r.full)
	for range r.done { // until it is closed
	}
	return r.err
}
