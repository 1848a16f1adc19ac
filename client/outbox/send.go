package outbox

import (
	"context"
	"sync"
	"time"
)

// grace is how long messages under way may take when Run is told to end. What is cut off is sent again with the next start.
const grace = time.Second

// batchTime is how long a batch waits for answers, because other topics need the relay and the lease. Sends begin only in its first half.
const batchTime = time.Second

// batch sends the messages of one lease. Lanes (ordering groups) are sent concurrently, each in order.
type batch struct {
	r        *relay
	failures int

	mu       sync.Mutex // guards the following, which do not change once the batch has ended
	topics   map[string]*topicBatch
	inFlight map[*Entry]bool
	outcomes []Outcome
	away     bool // the service could not be reached for some message
	ended    bool
}

// topicBatch is one topic's part of a batch. Each has its own goroutines, so that no topic waits for another.
type topicBatch struct {
	tally
	ready [][]Entry // the lanes whose first message may leave
}

func newBatch(r *relay, entries []Entry) *batch {
	b := &batch{r: r, failures: r.failures, topics: map[string]*topicBatch{}, inFlight: map[*Entry]bool{}}
	var order []int64
	lanes := map[int64][]Entry{}
	for _, e := range entries {
		lane := Lane(&e.Message)
		if lanes[lane] == nil {
			order = append(order, lane)
		}
		lanes[lane] = append(lanes[lane], e)
	}
	for _, lane := range order {
		topic := lanes[lane][0].Message.Topic
		if b.topics[topic] == nil {
			b.topics[topic] = &topicBatch{}
		}
		b.topics[topic].ready = append(b.topics[topic].ready, lanes[lane])
	}
	return b
}

// send returns after a time limit at the latest. Sends without an answer are pending then, and may take until a deadline.
func (b *batch) send(ctx context.Context, deadline time.Time, limit time.Duration) {
	sendCtx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	stop := context.AfterFunc(ctx, func() {
		t := time.AfterFunc(grace, cancel)
		context.AfterFunc(sendCtx, func() { t.Stop() })
	})
	began := time.Now()
	var running sync.WaitGroup
	for _, t := range b.topics {
		for range min(len(t.ready), b.r.o.parallel) {
			running.Go(func() {
				for ctx.Err() == nil && sendCtx.Err() == nil && time.Since(began) < limit/2 {
					lane := b.begin(t)
					if lane == nil {
						return
					}
					o, away := b.r.one(sendCtx, &lane[0], b.failures)
					b.answer(t, lane, o, away)
				}
			})
		}
	}
	answered := make(chan struct{})
	b.r.sending.Go(func() {
		running.Wait()
		stop()
		cancel()
		close(answered)
	})
	rest(context.WithoutCancel(ctx), limit, answered)
	b.end()
}

func (b *batch) begin(t *topicBatch) (lane []Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended && len(t.ready) > 0 {
		lane, t.ready = t.ready[0], t.ready[1:]
		b.inFlight[&lane[0]] = true
	}
	return lane
}

func (b *batch) answer(t *topicBatch, lane []Entry, o Outcome, away bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended {
		b.r.mu.Lock()
		defer b.r.mu.Unlock()
		b.r.late = append(b.r.late, lateOutcome{o, lane[0].Message.Topic})
		b.r.Wake()
		return
	}
	delete(b.inFlight, &lane[0])
	b.outcomes, b.away = append(b.outcomes, o), b.away || away
	if !o.Refused {
		t.count(&lane[0], o.Sent)
	}
	if (o.Sent || o.Refused) && len(lane) > 1 {
		t.ready = append(t.ready, lane[1:])
	}
}

func (b *batch) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	for e := range b.inFlight {
		b.outcomes = append(b.outcomes, Outcome{Seq: e.Seq, Pending: true, Wait: b.r.o.lease})
		t := b.topics[e.Message.Topic]
		t.pending++
		t.count(e, false)
	}
	for _, t := range b.topics {
		for _, lane := range t.ready {
			t.postponed++
			t.count(&lane[0], false)
		}
	}
}

// one sends a message, and reports whether the service was away.
func (b *Outbox) one(ctx context.Context, e *Entry, failures int) (o Outcome, away bool) {
	if e.Message.Topic == "" {
		b.o.log.Error("a message in the outbox is damaged, and was set aside", "number", e.Seq, "error", e.Problem)
		return Outcome{Seq: e.Seq, Refused: true, Problem: e.Problem}, false
	}
	if !e.Message.DeliverAt.IsZero() && !e.Message.DeliverAt.After(time.Now()) {
		e.Message.DeliverAt = time.Time{} // it is late already
	}
	err := b.recoverPanic(func() error { _, err := b.p.Send(attempt(ctx), &e.Message); return err })
	if err == nil {
		return Outcome{Seq: e.Seq, Sent: true}, false
	}
	b.tries.Add(1)
	o = Outcome{Seq: e.Seq, Problem: err.Error(), Refused: isPermanent(err), Wait: b.backoff(e.Attempts, failures)}
	if o.Refused {
		b.o.log.Error("a message in the outbox will never be taken, and was set aside", "message", e.Message.ID, "topic", e.Message.Topic, "number", e.Seq, "error", err)
	} else if e.Attempts == 0 {
		b.o.log.Warn("a message in the outbox cannot be sent yet", "message", e.Message.ID, "topic", e.Message.Topic, "number", e.Seq, "error", err)
	}
	return o, absent(err)
}
