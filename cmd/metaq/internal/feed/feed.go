package feed

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/client/admin"
)

// The window bounds the pending requests. It is also the most that a failure leaves in doubt.
const (
	MaxInFlight = 256 // requests
	windowBytes = 1 << 20
)

const progressPeriod = 200 * time.Millisecond

// Options describe the messages to send and their destination.
type Options struct {
	Queues   []admin.Queue  // get the requests in round-robin order
	Message  admin.Outgoing // all but the body
	Batch    int            // messages in a request
	InFlight int            // pending requests; 0: MaxInFlight
	Rate     int            // messages a second; 0: no limit

	Stored   func([]admin.Sent)                // gets the result of each request, in order; may be nil
	Progress func(messages int, share float64) // share is of the input, and negative if unknown; may be nil
}

// request is a batch that has been started.
type request struct {
	batch
	send *admin.PendingSend
}

// sender is one run of Send.
type sender struct {
	Options
	pipeline *admin.Pipeline
	pace     *rate.Limiter
	outcome  outcome

	pending      []request // the oldest first
	pendingBytes int
	started      int  // requests
	next         int  // the number of the first line or message that has not been started in full
	largest      int  // bytes of the largest request so far
	probing      bool // the newest pending request is the largest so far
}

// Send sends all bodies of a source, and returns how many messages are stored. It stops at the first failure, and when ctx ends.
func Send(ctx context.Context, c *admin.Client, source *Source, o Options) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan batch, 16)
	go source.readBatches(ctx, o.Batch, batches)
	progress := time.NewTicker(progressPeriod)
	defer progress.Stop()

	s := &sender{Options: o, pipeline: c.Pipeline(), outcome: outcome{unit: source.unit}, next: max(source.first, 1), largest: -1}
	if o.Rate > 0 {
		s.pace = rate.NewLimiter(rate.Limit(o.Rate), max(o.Batch, o.Rate/100))
	}
	var stopped error // why the requests from s.next on were not started
	for ended := false; !ended && stopped == nil && s.outcome.cause == nil; {
		var oldest <-chan struct{}
		if len(s.pending) > 0 {
			oldest = s.pending[0].send.Done()
		}
		input := batches
		if s.probing || len(s.pending) >= cmp.Or(o.InFlight, MaxInFlight) || s.pendingBytes >= windowBytes {
			input = nil
		}
		select {
		case b, ok := <-input:
			ended = !ok
			if ok {
				stopped = s.start(ctx, b)
			} else {
				stopped = context.Cause(ctx)
			}
		case <-oldest:
			s.finishOldest()
		case <-progress.C:
			s.showProgress(source)
		case <-ctx.Done():
			stopped = context.Cause(ctx)
		}
	}
	for len(s.pending) > 0 {
		s.finishOldest()
	}
	if stopped != nil {
		s.outcome.stop(s.next, stopped)
	}
	return s.outcome.messages, s.outcome.err()
}

func (s *sender) start(ctx context.Context, b batch) error {
	s.next = b.items[0].number
	if b.err != nil {
		return fmt.Errorf("read the input: %w", b.err)
	}
	if s.pace != nil {
		if err := s.pace.WaitN(ctx, len(b.items)); err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	messages, queue := make([]admin.Outgoing, len(b.items)), s.started%len(s.Queues)
	for i, it := range b.items {
		messages[i] = s.Message
		if it.message != nil {
			messages[i], queue = *it.message, it.queue
		}
		messages[i].Body = it.body
	}
	send, err := s.pipeline.Start(ctx, s.Queues[queue], messages...)
	if err != nil {
		return err
	}
	s.pending, s.pendingBytes, s.started = append(s.pending, request{b, send}), s.pendingBytes+b.bytes, s.started+1
	last := b.items[len(b.items)-1]
	s.next = last.number
	if last.last {
		s.next++
	}
	// Size is the only cause for which a server refuses one line and not the next. Nothing follows a new largest request until that is stored.
	s.probing, s.largest = b.bytes > s.largest, max(s.largest, b.bytes)
	return nil
}

func (s *sender) finishOldest() {
	r := s.pending[0]
	s.pending[0], s.pending = request{}, s.pending[1:]
	s.pendingBytes, s.probing = s.pendingBytes-r.bytes, s.probing && len(s.pending) > 0
	sent, err := r.send.Wait()
	if err == nil && s.Stored != nil {
		s.Stored(sent)
	}
	s.outcome.add(r.items, err, r.send.InDoubt())
}

func (s *sender) showProgress(source *Source) {
	share := -1.0
	if source.size > 0 {
		share = float64(source.read.Load()) / float64(source.size)
	}
	if s.Progress != nil {
		s.Progress(s.outcome.messages, share)
	}
}
