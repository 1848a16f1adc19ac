package gateway

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// A new leader recognizes an unanswered send by the sender's address and the content. The record of another send with the same address and content
// must not be taken for it. So such sends go one at a time, and each search begins behind the answers that preceded its send.

// logEndMaxAge is how long a known end of the log is reused. It limits the part of the log that a new leader searches.
const logEndMaxAge = time.Second

// logEnd is this node's latest knowledge of where a shard's log ends.
type logEnd struct {
	mu    sync.Mutex // guards the following
	doubt sending.Doubt
	at    time.Time
}

func (g *Gateway) logEndOf(shard string) *logEnd {
	m, ok := g.logEnds.Load(shard)
	if !ok {
		m, _ = g.logEnds.LoadOrStore(shard, new(logEnd))
	}
	return m.(*logEnd)
}

// bound returns the point in the log after which the record of a send to the leader will be stored.
func (m *logEnd) bound(ctx context.Context, r *leader.Router, to leader.Target, l broker.Leader) (sending.Doubt, error) {
	m.mu.Lock()
	doubt, fresh := m.doubt, m.doubt.Term == l.Term && time.Since(m.at) < logEndMaxAge
	m.mu.Unlock()
	if fresh {
		return doubt, nil
	}
	from, err := logEndOp.Attempt(ctx, r, to, l, none{})
	switch {
	case refusal.OutcomeUnknown(err):
		return sending.Doubt{}, leader.NotSent(err)
	case err != nil:
		return sending.Doubt{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.doubt.Term != l.Term {
		m.doubt = sending.Doubt{Term: l.Term}
	}
	m.doubt.From, m.at = max(m.doubt.From, from), time.Now()
	return m.doubt, nil
}

// answered records the log positions from the response to a send.
func (m *logEnd) answered(term uint64, positions []message.Position) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.doubt.Term == term && len(positions) > 0 {
		m.doubt.After = max(m.doubt.After, slices.Max(positions))
	}
}

// identicalSends has the sends that are under way, by a hash of address and content.
type identicalSends struct{ active sync.Map }

var seed = maphash.MakeSeed()

// enter waits until no identical send is under way.
func (s *identicalSends) enter(ctx context.Context, to leader.Target, r *sending.Request) (done func(), _ error) {
	key := [...]uint64{
		maphash.Comparable(seed, to.Identity.Addr), maphash.String(seed, to.Shard), maphash.Bytes(seed, r.Topic), maphash.Bytes(seed, r.Properties),
		maphash.Bytes(seed, r.Body),
	}
	for own := make(chan struct{}); ; {
		other, taken := s.active.LoadOrStore(key, own)
		if !taken {
			return func() { s.active.Delete(key); close(own) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
