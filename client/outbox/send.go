package outbox

import (
	"context"
	"sync"
	"time"
)

// shutdownGrace is how long sends in flight may continue after Run's context ends. Cancelled sends are repeated by the next Run.
const shutdownGrace = time.Second

// batchTimeLimit is how long a batch waits for the servers' responses. The limit keeps a slow topic from blocking the send loop, and from
// keeping the leased messages of other topics locked. New sends start only in the first half of this time.
const batchTimeLimit = time.Second

// batch sends the messages that were leased from the store together. Different ordering groups (see [Lane]) are sent concurrently, and the
// messages of each group in order.
type batch struct {
	r        *relay
	failures int // number of consecutive failed iterations of Run's send loop when the batch began

	mu       sync.Mutex // guards the following fields, which do not change once ended is set
	topics   map[string]*topicBatch
	inFlight map[*Entry]bool
	outcomes []Outcome
	outage   bool // at least one send found the servers unreachable
	ended    bool // the batch has stopped waiting for responses; later results are appended to relay.late
}

// topicBatch contains the messages of one topic in a batch. Each topic is sent by its own goroutines, so that no topic waits for another.
type topicBatch struct {
	sendCounts
	ready [][]Entry // for each ordering group with no send in flight and no failure: its unsent messages, in order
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

// send sends the batch's messages, and returns after limit at the latest. A send that has no response by then gets an [Outcome] with
// Pending set, and continues in the background until deadline.
func (b *batch) send(ctx context.Context, deadline time.Time, limit time.Duration) {
	sendCtx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	stop := context.AfterFunc(ctx, func() {
		t := time.AfterFunc(shutdownGrace, cancel)
		context.AfterFunc(sendCtx, func() { t.Stop() })
	})
	began := time.Now()
	var running sync.WaitGroup
	for _, t := range b.topics {
		for range min(len(t.ready), b.r.o.parallel) {
			running.Go(func() {
				for ctx.Err() == nil && sendCtx.Err() == nil && time.Since(began) < limit/2 {
					lane := b.takeReadyOrderingGroup(t)
					if lane == nil {
						return
					}
					o, outage := b.r.sendEntry(sendCtx, &lane[0], b.failures)
					b.recordOutcome(t, lane, o, outage)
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
	sleep(context.WithoutCancel(ctx), limit, answered)
	b.stopWaiting()
}

// takeReadyOrderingGroup removes from t the unsent messages of one ordering group (lane), and marks the first of them as in flight. It
// returns nil if no group is ready to send, or if the batch has stopped waiting for responses.
func (b *batch) takeReadyOrderingGroup(t *topicBatch) (lane []Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended && len(t.ready) > 0 {
		lane, t.ready = t.ready[0], t.ready[1:]
		b.inFlight[&lane[0]] = true
	}
	return lane
}

// recordOutcome records the result of sending lane[0], where lane lists the unsent messages of one ordering group. If that message was sent,
// the group's other messages become ready to send.
func (b *batch) recordOutcome(t *topicBatch, lane []Entry, o Outcome, outage bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended {
		b.r.mu.Lock()
		defer b.r.mu.Unlock()
		b.r.late = append(b.r.late, lateSendOutcome{o, lane[0].Message.Topic})
		b.r.Wake()
		return
	}
	delete(b.inFlight, &lane[0])
	b.outcomes, b.outage = append(b.outcomes, o), b.outage || outage
	if !o.Refused {
		t.addAttempt(&lane[0], o.Sent)
	}
	if o.Sent && len(lane) > 1 {
		t.ready = append(t.ready, lane[1:])
	}
}

// stopWaiting ends the batch without waiting for more responses. Each send in flight gets an [Outcome] with Pending set. Each ordering
// group that was still ready to send is counted as postponed.
func (b *batch) stopWaiting() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	for e := range b.inFlight {
		b.outcomes = append(b.outcomes, Outcome{Seq: e.Seq, Pending: true, Wait: b.r.o.lease})
		t := b.topics[e.Message.Topic]
		t.pending++
		t.addAttempt(e, false)
	}
	for _, t := range b.topics {
		for _, lane := range t.ready {
			t.postponed++
			t.addAttempt(&lane[0], false)
		}
	}
}

// sendEntry sends one stored message. It returns the outcome, and whether the servers were unreachable.
func (b *Outbox) sendEntry(ctx context.Context, e *Entry, failures int) (o Outcome, outage bool) {
	if e.Message.Topic == "" {
		b.o.log.Error("a message in the outbox is damaged: it and the later ones of its key wait until it is dropped", "number", e.Seq, "error", e.Problem)
		return Outcome{Seq: e.Seq, Refused: true, Problem: e.Problem}, false
	}
	if !e.Message.DeliverAt.IsZero() && !e.Message.DeliverAt.After(time.Now()) {
		e.Message.DeliverAt = time.Time{} // the message's delivery time has passed, so send it without a delay
	}
	err := b.recoverPanic(func() error { _, err := b.p.Send(failFastSendContext(ctx), &e.Message); return err })
	if err == nil {
		return Outcome{Seq: e.Seq, Sent: true}, false
	}
	b.failedAttempts.Add(1)
	o = Outcome{Seq: e.Seq, Problem: err.Error(), Refused: isPermanentError(err), Wait: b.orderingGroupBackoff(e.Attempts, failures)}
	if o.Refused {
		b.o.log.Error("a message in the outbox was refused permanently: it and the later ones of its key wait until it is dropped or retried",
			"message", e.Message.ID, "topic", e.Message.Topic, "number", e.Seq, "error", err)
	} else if e.Attempts == 0 {
		b.o.log.Warn("a message in the outbox cannot be sent yet", "message", e.Message.ID, "topic", e.Message.Topic, "number", e.Seq, "error", err)
	}
	return o, isServerOutage(err)
}
