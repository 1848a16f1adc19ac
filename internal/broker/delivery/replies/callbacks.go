package replies

import (
	"sync"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// replyLargest limits the bytes of the replies in flight, as a multiple of the largest message size.
const replyLargest = 16

// Callbacks tracks the replies and queries in flight to clients. A client may be slow to answer, so each has its own goroutine instead of
// waiting in a pool's queue.
type Callbacks struct {
	mu     sync.Mutex // guards the following
	n      int
	bytes  int
	closed bool
	done   sync.WaitGroup
}

// Go runs f, which handles a reply of so many bytes, on a goroutine of its own. The error says which limit is reached.
func (t *Callbacks) Go(conf *config.Config, size int, f func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch limit := replyLargest * conf.MaxMessageBytes; {
	case t.closed:
		return &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.Stopping, Text: "the broker is shutting down"}
	case t.n >= conf.MaxReplies:
		return refusal.New(refusal.Busy, "[OVERLOAD]system busy: %d replies are on their way, which is the limit (max-replies)", t.n)
	case t.n > 0 && t.bytes+size > limit:
		return refusal.New(refusal.Busy, "[OVERLOAD]system busy: replies of %d bytes are on their way, the limit is %d (%d × max-message-bytes)", t.bytes, limit, replyLargest)
	}
	t.n++
	t.bytes += size
	t.done.Go(func() {
		defer t.left(size)
		f()
	})
	return nil
}

func (t *Callbacks) left(size int) {
	t.mu.Lock()
	t.n--
	t.bytes -= size
	t.mu.Unlock()
}

// Close refuses further replies and waits for those on their way.
func (t *Callbacks) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.done.Wait()
}

// Len returns the number of callbacks in flight.
func (t *Callbacks) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.n
}
