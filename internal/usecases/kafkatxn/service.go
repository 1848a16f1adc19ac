package kafkatxn

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Options supply the dependencies of a [Service].
type Options struct {
	// Histories returns a number for each shard that exists. It changes when the shard or the control shard may have lost synced entries.
	Histories  func() map[string]int64
	MaxTimeout func() time.Duration
	MaxIDs     func() int
	// Borrow returns this node's replica of a shard, or nil.
	Borrow func(shard string) (b *broker.Broker, release func())
	// OffsetsWereReset is called for a member whose committed transaction has come too late for a reset of its group.
	OffsetsWereReset func(group, member string)
	Log              *slog.Logger
}

// Service is a node's part in Kafka's transactions. It is safe for concurrent use.
type Service struct {
	opts     Options
	router   *leader.Router
	control  *broker.Broker
	outcomes map[Outcome]*atomic.Int64

	current atomic.Pointer[Coordinator]
	loading sync.Mutex      // guards running, and changes of current
	running context.Context //nolint:containedctx // that of Run; nil before and after
}

type addRequest struct {
	Request
	Shard     string
	OnlyCheck bool
}

var (
	addOp  = leader.Op[addRequest, entry.ProducerTransaction]{Name: "add-to-transaction", Repeatable: true}
	endOp  = leader.Op[*broker.EndRequest, broker.Ended]{Name: "end-producer-transaction", Repeatable: true}
	openOp = leader.Op[int64, []broker.OpenTransaction]{Name: "open-producer-transactions", Repeatable: true, Large: true}
)

func asServer(shard string) leader.Target {
	return leader.Target{Shard: shard, Identity: admission.ServerIdentity()}
}

// New creates the service, and adds its operations to the router.
func New(router *leader.Router, o Options) *Service {
	s := &Service{opts: o, router: router, control: router.Catalog(), outcomes: map[Outcome]*atomic.Int64{}}
	for _, outcome := range Outcomes {
		s.outcomes[outcome] = new(atomic.Int64)
	}
	handle(s, addOp, func(ctx context.Context, c *Coordinator, by *broker.Caller, r addRequest) (entry.ProducerTransaction, error) {
		r.Caller = by
		return c.AddShards(ctx, r.Request, []string{r.Shard}, r.OnlyCheck)
	})
	leader.Handle(router, endOp, func(ctx context.Context, at leader.Shard, r *broker.EndRequest) (broker.Ended, error) {
		return at.EndProducerTransaction(ctx, r)
	})
	leader.Handle(router, openOp, func(_ context.Context, at leader.Shard, producer int64) ([]broker.OpenTransaction, error) {
		return at.ProducerTransactions(producer), nil
	})
	s.handleOperators()
	return s
}

// handle registers an operation of the coordinator.
func handle[In, Out any](s *Service, op leader.Op[In, Out], run func(context.Context, *Coordinator, *broker.Caller, In) (Out, error)) {
	leader.Handle(s.router, op, func(ctx context.Context, at leader.Shard, in In) (out Out, _ error) {
		c := s.Coordinator()
		if c == nil {
			return out, refusal.ErrFollower
		}
		return run(ctx, c, at.Caller, in)
	})
}

// Run runs a coordinator for each term in which this node leads the control shard, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.setRunning(ctx)
	defer s.Coordinator()
	defer s.setRunning(nil) //nolint:staticcheck // nil says that no coordinator may begin
	for ctx.Err() == nil {
		changed := s.control.Leader().Changed
		s.Coordinator()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (s *Service) setRunning(ctx context.Context) {
	s.loading.Lock()
	defer s.loading.Unlock()
	s.running = ctx
}

// Coordinator returns the coordinator of the current term, or nil unless this node leads the control shard.
func (s *Service) Coordinator() *Coordinator {
	isCurrent := func(c *Coordinator) bool {
		l := s.control.Leader()
		return c != nil && l.Here && l.Term == c.term && c.life.Err() == nil
	}
	if c := s.current.Load(); isCurrent(c) {
		return c
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	if c := s.current.Load(); isCurrent(c) {
		return c
	} else if c != nil {
		s.current.Store(nil)
		c.close()
	}
	if l := s.control.Leader(); l.Here && s.running != nil && s.running.Err() == nil {
		s.current.Store(newCoordinator(s.running, s, l.Term))
	}
	return s.current.Load()
}

// Join returns the transaction for a producer's batch in a shard that this node leads. Only the first batch in the shard needs the
// coordinator: see [Coordinator.AddShards].
func (s *Service) Join(ctx context.Context, r Request, shard string, onlyCheck bool) (entry.ProducerTransaction, error) {
	if err := s.control.Admit(r.Caller, admission.Send, admission.TransactionalID.Named(r.ID)); err != nil {
		return entry.ProducerTransaction{}, err
	}
	if t, ok := s.openIn(shard, r.Producer.ID); ok && t.Epoch == int32(r.Producer.Epoch) && t.ID == r.ID && t.User == r.Caller.User {
		return t, nil
	}
	return addOp.Call(ctx, s.router, leader.Target{Shard: s.router.Control(), Identity: r.Caller.Identity}, addRequest{r, shard, onlyCheck})
}

func (s *Service) openIn(shard string, producer int64) (_ entry.ProducerTransaction, ok bool) {
	b, release := s.opts.Borrow(shard)
	defer release()
	if b == nil {
		return entry.ProducerTransaction{}, false
	}
	return b.ProducerTransaction(producer)
}

// Partitions returns the queues in which the transaction of a row has messages.
func (s *Service) Partitions(ctx context.Context, row *Row) (list []Partition, _ error) {
	for shard := range row.Shards {
		open, err := openOp.Call(ctx, s.router, asServer(shard), row.Writer)
		if err != nil {
			return nil, err
		}
		for i := range open {
			for _, q := range open[i].Queues {
				list = append(list, Partition{q.Topic, shard, q.Queue})
			}
		}
	}
	return list, nil
}

func (s *Service) count(o Outcome) {
	if n := s.outcomes[o]; n != nil {
		n.Add(1)
	}
}

// Ended calls f with the number of transactions that this node has ended, for each outcome.
func (s *Service) Ended(f func(outcome string, count int64)) {
	for _, o := range Outcomes {
		f(string(o), s.outcomes[o].Load())
	}
}

// IDs returns the number of transactional IDs.
func (s *Service) IDs() int { return rows.Len(s.control.Records) }
