package gateway

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"sync"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

const (
	maxParallelQueues = 16        // of one call of SendAll
	maxMergedBytes    = 256 << 10 // of one batch
	maxMergedMessages = 1024
)

// appendMergedOp has a name of its own, so that a node which would ignore AppendRequest.Merged refuses it.
var appendMergedOp = leader.Op[*broker.AppendRequest, broker.Appended]{Name: "append-merged"}

// Outgoing is a message for [Session.SendAll] or a [Publisher], with its result.
type Outgoing struct {
	To      Queue // from a [Route]; it names the shard
	Request *sending.Request
	// OrderKey, if set, has the message fail after an earlier one with the same key, so that it cannot overtake that one.
	OrderKey string
	// Sender, if set, replaces the identity of the session. Only messages with the same pointer share a batch.
	Sender *broker.Identity

	// Sent may lack the positions and the unique key, unless the message is delayed or part of a transaction.
	Sent sending.Sent
	Err  error
}

// EarlierFailedError is the error of a message that was not sent because of its order key.
type EarlierFailedError struct{ Cause error }

func (e EarlierFailedError) Error() string {
	return "an earlier message with the same order key has failed: " + e.Cause.Error()
}

// SendAll stores messages, and sets their results. Those with the same destination are stored in their order. Consecutive ordinary messages
// share one entry of the log, and a sequence number keeps a new leader from storing that again. Any other message goes by [Session.Send].
func (s *Session) SendAll(ctx context.Context, messages []*Outgoing) {
	if len(messages) == 1 {
		s.sendAlone(ctx, messages[0])
		return
	}
	type destination struct {
		topic string
		Queue
	}
	var queues [][]*Outgoing
	indexes := map[destination]int{}
	for _, m := range messages {
		to := destination{string(m.Request.Topic), m.To}
		if _, known := indexes[to]; !known {
			indexes[to], queues = len(queues), append(queues, nil)
		}
		queues[indexes[to]] = append(queues[indexes[to]], m)
	}
	panics.Parallel(len(queues), maxParallelQueues, func(i int) { s.sendInOrder(ctx, queues[i]) })
}

func (s *Session) sendAlone(ctx context.Context, m *Outgoing) {
	m.Request.QueueID = m.To.ID
	m.Sent, m.Err = s.as(m.Sender).Send(ctx, m.To.Shard, m.Request)
}

func (s *Session) as(sender *broker.Identity) *Session {
	if sender == nil {
		return s
	}
	return s.gateway.Open(*sender, nil)
}

// failedKeys has the first error of each order key.
type failedKeys map[string]error

func (f failedKeys) add(m *Outgoing) {
	if m.Err != nil && m.OrderKey != "" && f[m.OrderKey] == nil {
		f[m.OrderKey] = m.Err
	}
}

// refuse fails a message whose order key has failed, and reports whether it has.
func (f failedKeys) refuse(m *Outgoing) bool {
	if cause := f[m.OrderKey]; cause != nil {
		m.Err = EarlierFailedError{cause}
	}
	return m.Err != nil
}

// sendInOrder sends the messages of one destination.
func (s *Session) sendInOrder(ctx context.Context, messages []*Outgoing) {
	failed, merging := failedKeys{}, true
	for len(messages) > 0 {
		count := 1
		if merging {
			count = max(s.countMergeable(messages, failed), 1)
		}
		batch := messages[:count]
		if count > 1 && !s.sendMerged(ctx, batch) {
			merging = false // each message gets its own answer
			continue
		}
		if count == 1 && !failed.refuse(batch[0]) {
			s.sendAlone(ctx, batch[0])
		}
		for _, m := range batch {
			failed.add(m)
		}
		messages = messages[count:]
		if err := batch[0].Err; refusal.LacksSpace(err) { // its sender repeats it, and space may return before the next one
			for _, m := range messages {
				m.Err = cmp.Or(m.Err, err)
			}
			return
		}
	}
}

// countMergeable returns how many of the first messages can form one batch.
func (s *Session) countMergeable(messages []*Outgoing, failed failedKeys) int {
	space := min(maxMergedBytes, s.router.Catalog().Config().MaxMessageBytes)
	for i, m := range messages {
		space -= m.Request.MemberBytes()
		if i == maxMergedMessages || space < 0 || failed[m.OrderKey] != nil || m.Sender != messages[0].Sender || !m.Request.CanMerge() {
			return i
		}
	}
	return len(messages)
}

// sendMerged stores messages as one batch. It returns false if nothing is stored, and the messages have no results.
func (s *Session) sendMerged(ctx context.Context, batch []*Outgoing) bool {
	r, ok := s.mergedRequest(batch)
	if !ok {
		return false
	}
	stored, err := s.as(batch[0].Sender).appendOnce(ctx, batch[0].To.Shard, r)
	if err != nil && !refusal.OutcomeUnknown(err) && ctx.Err() == nil {
		return false
	}
	if stored.Throttle > 0 {
		period.Sleep(ctx, stored.Throttle)
	}
	for i, m := range batch {
		m.Err = err
		if err == nil {
			m.Sent = sending.Sent{Queue: r.Queue, Offset: stored.Offset + message.QueueOffset(i)}
		}
	}
	return true
}

func (s *Session) mergedRequest(batch []*Outgoing) (_ *broker.AppendRequest, ok bool) {
	to, first := batch[0].To, batch[0].Request
	t, exists := s.router.Catalog().CatalogTopic(string(first.Topic))
	own, hosted := t.On(to.Shard)
	if !exists || !hosted || max(to.ID, 0) >= own.WriteQueues || s.spools(to.Shard, first) || s.router.Clustered() && !s.gateway.opts.MayUseSequences() {
		return nil, false
	}
	if to.ID < 0 {
		to.ID = rand.Int32N(own.WriteQueues)
	}
	r := &broker.AppendRequest{QueueRef: broker.QueueRef{Topic: t.Name, TopicID: t.ID, Queue: to.ID}, Merged: true}
	size := 0
	for _, m := range batch {
		size += m.Request.MemberBytes()
	}
	r.Members, r.BornTimes = make([]byte, 0, size), make([]int64, 0, len(batch))
	for _, m := range batch {
		r.Members = message.AppendBatchMember(r.Members, m.Request.Flag, m.Request.Body, m.Request.Properties)
		r.BornTimes = append(r.BornTimes, cmp.Or(m.Request.BornTime, s.gateway.Catalog().Now()))
	}
	return r, true
}

// appendOnce repeats a batch with the same sequence until a leader has answered. After an unanswered attempt, a refusal does not prove that the
// batch is missing, so the outcome stays unknown.
func (s *Session) appendOnce(ctx context.Context, shard string, r *broker.AppendRequest) (stored broker.Appended, err error) {
	if !s.router.Clustered() {
		return call(ctx, s, appendMergedOp, shard, r)
	}
	to, err := s.target(shard)
	if err != nil {
		return stored, err
	}
	r.Sequence = s.gateway.producers.take()
	defer s.gateway.producers.put(*r.Sequence)
	ctx, cancel := context.WithTimeout(ctx, leader.CallTime)
	defer cancel()
	for unknown := error(nil); ; {
		err = s.router.Do(ctx, to.Shard, true, func(ctx context.Context, l broker.Leader) (err error) {
			if stored, err = appendMergedOp.Attempt(ctx, s.router, to, l, r); refusal.OutcomeUnknown(err) {
				unknown = err
			}
			return err
		})
		switch {
		case err == nil:
			return stored, nil
		case unknown == nil && ctx.Err() != nil:
			return stored, leader.Unanswered(to.Shard, err)
		case unknown == nil:
			return stored, err
		case refusal.Of(err).Reason != refusal.Busy || !period.Sleep(ctx, leaderPause): // the first attempt may still be under way
			return stored, unknown
		}
	}
}

// producerIDs lends producer IDs to batches. Each use has a new epoch, so the shards remember only as many producers as there are batches at a
// time, however many clients come and go.
type producerIDs struct {
	mu   sync.Mutex
	free []broker.Sequence
}

func (p *producerIDs) take() *broker.Sequence {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) == 0 {
		return &broker.Sequence{Producer: broker.NewProducerID()}
	}
	last := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return &broker.Sequence{Producer: last.Producer, Epoch: last.Epoch + 1}
}

func (p *producerIDs) put(s broker.Sequence) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.Epoch < math.MaxInt32 {
		p.free = append(p.free, s)
	}
}
