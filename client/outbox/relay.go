package outbox

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"sync"
	"time"

	"github.com/metaqio/metaq/message"
)

// minBackoff is the wait after the first failed send. The wait doubles with each further failure.
const minBackoff = 100 * time.Millisecond

// relayPause returns how long the send loop of Run sleeps after the given number of consecutive failed iterations. The pause is shorter
// than the backoff of the messages that failed, so that the next iteration tries other messages.
func (b *Outbox) relayPause(failures int) time.Duration {
	return min(minBackoff<<min(failures, 16), b.o.maxBackoff/10)
}

// orderingGroupBackoff returns how long an ordering group (see [Lane]) waits after the send of its first message has failed. attempts is
// the number of that message's earlier failures. failures is the number of consecutive failed iterations of Run's send loop.
func (b *Outbox) orderingGroupBackoff(attempts, failures int) time.Duration {
	return min(max(minBackoff<<min(attempts, 16), 4*b.relayPause(failures)), b.o.maxBackoff)
}

// relay is the state of one call of [Outbox.Run], which moves messages from the store to the servers.
type relay struct {
	*Outbox
	failures int            // consecutive iterations of the send loop that failed on a store error or unreachable servers
	sending  sync.WaitGroup // counts the batches that still have sends in flight

	mu   sync.Mutex
	late []lateSendOutcome // results of sends that finished after their batch had stopped waiting; not yet written to the store
}

// lateSendOutcome is the result of a send whose response arrived after its batch had stopped waiting for responses.
type lateSendOutcome struct {
	Outcome
	topic string
}

// Run sends the stored messages, including those added later, until ctx ends. Running sends then get one second to finish. A panic in the
// store or in a send is logged, and counts as a failed attempt.
func (b *Outbox) Run(ctx context.Context) error {
	r := &relay{Outbox: b}
	pass := r.sendOldestBatch
	if store, ok := b.s.(Scanner); ok {
		pass = (&scheduler{relay: r, store: store, oldest: math.MaxInt64}).sendNextBatches
	}
	for ctx.Err() == nil {
		var idle time.Duration
		if err := b.recoverPanic(func() (err error) { idle, err = pass(ctx); return err }); err != nil {
			if ctx.Err() == nil {
				b.o.log.Warn("the outbox cannot use its store; it tries again", "error", err)
			}
			r.pauseAfterFailure(ctx)
		} else if idle > 0 {
			sleep(ctx, idle, b.wake)
		}
	}
	r.sending.Wait()
	if err := b.recoverPanic(func() error { return r.storeLateOutcomes(ctx) }); err != nil {
		b.o.log.Warn("the outbox cannot use its store", "error", err)
	}
	return nil
}

// recoverPanic calls do. If do panics, recoverPanic logs the panic and returns it as an error.
func (b *Outbox) recoverPanic(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			b.o.log.Error("the outbox has recovered from a panic", "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return do()
}

// sendOldestBatch is one iteration of Run's send loop for a store that cannot filter messages (one that is not a [Scanner]). It sends one
// batch of the oldest messages, and returns how long to wait before the next iteration.
func (r *relay) sendOldestBatch(ctx context.Context) (idle time.Duration, err error) {
	p, err := r.sendBatch(ctx, math.MaxInt64, func(token string) ([]Entry, error) { return r.s.Take(ctx, token, r.o.batch, r.o.lease) })
	if err == nil && p.outage && p.done == 0 {
		r.pauseAfterFailure(ctx)
	}
	if err != nil || p.taken > 0 {
		return 0, err
	}
	r.topics.resetAfterRetryScan(time.Now())
	return r.o.pollInterval, nil
}

func (r *relay) pauseAfterFailure(ctx context.Context) {
	sleep(ctx, r.relayPause(r.failures), nil)
	r.failures++
}

// sleep waits until d has passed, wake receives a value, or ctx ends.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
	}
}

// batchResult is the result of sending a batch.
type batchResult struct {
	taken  int  // number of messages taken from the store
	done   int  // number of messages that were sent or permanently rejected
	outage bool // at least one send found the servers unreachable
}

// sendBatch takes messages from the store, sends them for a limited time, and records the results in the store.
func (r *relay) sendBatch(ctx context.Context, limit time.Duration, take func(token string) ([]Entry, error)) (p batchResult, err error) {
	// Stop sending after three quarters of the lease. Once the lease expires, other processes may send the same messages.
	until := time.Now().Add(r.o.lease / 4 * 3)
	token := message.NewUniqueKey()
	entries, err := take(token)
	if err != nil || len(entries) == 0 {
		return p, err
	}
	if !time.Now().Before(until) {
		r.o.log.Warn("the outbox sends nothing, because its store takes too long for option Lease", "lease", r.o.lease)
	}
	b := newBatch(r, entries)
	b.send(ctx, until, limit)
	for topic, t := range b.topics {
		r.topics.update(topic, t.failedFirstTries+t.failedRetries > 0, func(s *topicHealth) { s.recordBatch(t.sendCounts) })
	}
	p.taken, p.outage = len(entries), b.outage
	if p.done, err = r.storeOutcomes(ctx, token, b.outcomes, time.Until(until)+r.o.lease/4); err == nil && (p.done > 0 || !p.outage) {
		r.failures = 0
	}
	return p, err
}

// storeLateOutcomes writes to the store the results of the sends that finished after their batch had stopped waiting for responses.
func (r *relay) storeLateOutcomes(ctx context.Context) error {
	r.mu.Lock()
	late := r.late
	r.late = nil
	r.mu.Unlock()
	if len(late) == 0 {
		return nil
	}
	outcomes := make([]Outcome, len(late))
	for i, o := range late {
		outcomes[i] = o.Outcome
		r.topics.update(o.topic, false, func(s *topicHealth) {
			s.pending = max(s.pending-1, 0)
			if o.Sent {
				s.recordSuccess()
			}
		})
	}
	_, err := r.storeOutcomes(ctx, message.NewUniqueKey(), outcomes, 0)
	return err
}

// storeOutcomes writes the results of sends to the store, and returns how many messages were sent or permanently rejected. It writes even
// after the lease on the messages has expired; otherwise a slow store would cause the same messages to be resent forever.
func (r *relay) storeOutcomes(ctx context.Context, token string, outcomes []Outcome, leaseLeft time.Duration) (done int, err error) {
	for _, o := range outcomes {
		if o.Sent {
			r.sent.Add(1)
		}
		if o.Sent || o.Refused {
			done++
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(leaseLeft, storeTimeout))
	defer cancel()
	if err := r.s.Settle(ctx, token, outcomes); err != nil {
		return done, fmt.Errorf("record the results of %d messages, which will be sent again: %w", done, err)
	}
	return done, nil
}
