package gateway

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// A gRPC client that has lost the answer to a receive repeats the request with the same attempt ID, often over a new connection. The node remembers
// the receipts of each answer until the client shows that it has arrived. Ordered receives have their attempt IDs in the log.

const (
	maxAttemptReceipts = 1 << 15 // in one of two generations
	maxAttemptID       = 128     // bytes; a longer ID is ignored
)

var rereadOp = leader.Op[[]popping.Receipt, []*message.Record]{Name: "reread", Repeatable: true, Large: true}

type attemptKey struct{ user, group, topic, id string }

// attempts remembers the responses to receives, which the client may have lost. When the newer generation is full, the older one is
// dropped.
type attempts struct {
	used atomic.Bool // saves the lock on a node without gRPC consumers

	mu          sync.Mutex
	generations [2]attemptGeneration
}

type attemptGeneration struct {
	answers  map[attemptKey][]broker.Delivery // without records
	byFirst  map[leaseKey]attemptKey          // by the first receipt of the answer
	receipts int
}

func (g *Gateway) handleAttempts() {
	handle(g, rereadOp, func(_ context.Context, b *broker.Broker, c *broker.Caller, receipts []popping.Receipt) ([]*message.Record, error) {
		return b.Reread(c, receipts)
	})
}

// attemptOf returns the key of a request whose answer is remembered.
func (s *Session) attemptOf(r *popping.Request) (key attemptKey, ok bool) {
	if !s.identity.Traits().SpreadsCalls || r.Order || r.ByMessageGroup || r.Subscriber != "" || len(r.Attempt) == 0 || len(r.Attempt) > maxAttemptID {
		return key, false
	}
	return attemptKey{s.identity.User, string(r.Group), string(r.Topic), string(r.Attempt)}, true
}

func (a *attempts) remember(key attemptKey, messages []broker.Delivery) {
	answer := make([]broker.Delivery, len(messages))
	for i := range messages {
		answer[i] = broker.Delivery{Receipt: messages[i].Receipt, Attempts: messages[i].Attempts}
	}
	a.used.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.generations {
		a.generations[i].remove(key)
	}
	g := &a.generations[0]
	if g.answers == nil || g.receipts >= maxAttemptReceipts {
		a.generations[1], *g = *g, attemptGeneration{answers: map[attemptKey][]broker.Delivery{}, byFirst: map[leaseKey]attemptKey{}}
	}
	g.answers[key], g.byFirst[keyOf(&answer[0].Receipt)] = answer, key
	g.receipts += len(answer)
}

func (g *attemptGeneration) remove(key attemptKey) {
	if answer := g.answers[key]; answer != nil {
		delete(g.answers, key)
		delete(g.byFirst, keyOf(&answer[0].Receipt))
		g.receipts -= len(answer)
	}
}

// find returns a copy of the answer to an attempt, or nil.
func (a *attempts) find(key attemptKey) []broker.Delivery {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.generations {
		if answer := a.generations[i].answers[key]; answer != nil {
			return slices.Clone(answer)
		}
	}
	return nil
}

// forget drops the answers that began with some receipts.
func (a *attempts) forget(receipts []popping.Receipt) {
	if !a.used.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range receipts {
		first := keyOf(&receipts[i])
		for k := range a.generations {
			if key, ok := a.generations[k].byFirst[first]; ok {
				a.generations[k].remove(key)
			}
		}
	}
}

// repeat returns those messages of an earlier answer that are still leased as they were then.
func (s *Session) repeat(ctx context.Context, r *popping.Request, earlier []broker.Delivery) (got broker.Received, err error) {
	receipts := (&broker.Received{Messages: earlier}).Receipts()
	shard := string(receipts[0].Broker)
	if r.Renew { // the session of the first request may have ended, and the lease be nearly over
		_ = s.renew(ctx, shard, receipts, time.Duration(r.Invisible)*time.Millisecond, "") // the next round tries again
	}
	records, err := s.Reread(ctx, shard, receipts)
	for i := range min(len(records), len(earlier)) {
		d := earlier[i]
		if records[i] != nil {
			d.Record = *records[i]
			d.Record.Topic = d.Receipt.Topic
			got.Messages = append(got.Messages, d)
		}
	}
	return got, err
}
