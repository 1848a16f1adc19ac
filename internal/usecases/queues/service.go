package queues

import (
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/keylock"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// Options supply the dependencies of a [Service].
type Options struct {
	Router   *leader.Router
	Gateway  *gateway.Gateway
	Manage   *manage.Service
	Routing  *routing.Service
	Graph    *graph.Replica
	Notation Notation
	Log      *slog.Logger
	// AckTimeout returns how long a consumer may keep a message unsettled, unless its queue says so.
	AckTimeout func() time.Duration
	// AwaitCurrent waits until this node has the declarations that have been answered. It is cheap while it is called often. It fails with
	// the reason NotLeading if the control shard has no leader.
	AwaitCurrent func(context.Context) error
}

// Service is one node's part of the queues. It is safe for concurrent use.
type Service struct {
	opts    Options
	control *broker.Broker   // this node's replica
	session *gateway.Session // with the server's own identity

	changing      chan struct{} // a lock that serializes the changes at the leader of the control shard
	sweepNow      chan struct{} // wakes runSweeps
	usage         usage
	presence      presence
	subscriptions subscriptions
	trimming      keylock.Set[string]
	bodies        bodyCounters
}

// New creates the service, and adds its operations to the router.
func New(o Options) *Service {
	s := &Service{opts: o, control: o.Router.Catalog(), session: o.Gateway.Open(admission.ServerIdentity(), nil), changing: make(chan struct{}, 1)}
	s.sweepNow = make(chan struct{}, 1)
	s.usage.wake, s.usage.own = make(chan struct{}, 1), rand.Text()
	s.presence = presence{node: s.usage.own, lock: make(chan struct{}, 1), uses: map[uint64]use{}, started: make(chan struct{}, 1)}
	s.handleQueues()
	s.handleExchanges()
	s.handleUsage()
	s.handleHolders()
	s.handleTurns()
	s.handleSizes()
	s.handleTrims()
	s.handleSeal()
	return s
}

// Run expires messages, deletes unused queues with their leftovers, and reports this node's consumers, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var tasks panics.Tasks
	defer tasks.Wait()
	tasks.Go(s.opts.Log, func() { s.runPresence(ctx) })
	tasks.Go(s.opts.Log, func() { s.runLifetimes(ctx) })
	tasks.Go(s.opts.Log, func() { s.runSweeps(ctx) })
	watchers := watchers{s: s, tasks: &tasks, running: map[string]watcher{}}
	for feed := (feed{control: s.control}); ctx.Err() == nil; feed.await(ctx) {
		topics, complete := feed.next()
		if !complete {
			topics = slices.Concat(table.Keys(s.control.Records), slices.Collect(maps.Keys(watchers.running)), s.subscriptions.topics())
		}
		for _, topic := range topics {
			q := s.queue(topic)
			watchers.update(ctx, topic, q)
			s.subscriptions.endOthers(topic, s)
			if q == nil {
				s.bodies.byTopic.Delete(topic)
			}
			if _, hasRow := table.Get(s.control.Records, topic); hasRow {
				s.usage.schedule(topic)
			}
		}
	}
	return nil
}

// InUse reports whether the control shard has a queue or an exchange.
func InUse(control *broker.Broker) bool {
	return table.Len(control.Records) > 0 || graph.Exchanges.Len(control.Records) > 0
}

// findCurrent searches when this node has the declarations and deletions of all others. While the control shard has no leader, what exists
// stays usable.
func findCurrent[T any](ctx context.Context, s *Service, find func(name string) (*T, error), name string) (*T, error) {
	stale := s.opts.AwaitCurrent(ctx)
	found, err := find(name)
	if !mayUse(found != nil, stale) {
		return nil, stale
	}
	return found, err
}

// mayUse judges what a search has found by the result of [Options.AwaitCurrent].
func mayUse(found bool, stale error) bool {
	return stale == nil || found && refusal.Is(stale, refusal.NotLeading)
}

// queue finds a queue that is ready by the name of its topic, or returns nil.
func (s *Service) queue(topic string) *Queue {
	row, ok := table.Get(s.control.Records, topic)
	if !ok || row.Value.State != ready || !s.hasTopic(&row.Value) {
		return nil
	}
	return &row.Value
}

// hasTopic is false after an operator has deleted the topic.
func (s *Service) hasTopic(q *Queue) bool {
	t, ok := s.control.CatalogTopic(q.Topic)
	return ok && t.ID == q.TopicID
}

// exists reports whether a queue is still there, and not another of its name.
func (s *Service) exists(q *Queue) bool {
	now := s.queue(q.Topic)
	return now != nil && now.ID == q.ID
}

// shardsOf lists the shards of a queue in a stable order. Only an adopted topic has several.
func (s *Service) shardsOf(q *Queue) []string {
	t, _ := s.control.CatalogTopic(q.Topic)
	return slices.Sorted(maps.Keys(t.Configs(s.opts.Router.Shards())))
}

// feed names the topics whose queues may have changed.
type feed struct {
	control               *broker.Broker
	rowsChanged, catalog  <-chan struct{} // nil before the first call of next
	nextRecord, nextTopic int64
}

// next returns the changes since the last call. If they are not complete, any queue may have changed.
func (f *feed) next() (topics []string, complete bool) {
	first := f.rowsChanged == nil
	f.rowsChanged, f.catalog = table.Changed(f.control.Records), nil
	if table.Len(f.control.Records) > 0 { // other topics cost nothing while there is no queue
		f.catalog = f.control.CatalogChanged()
	}
	keys, nextRecord, allRecords := f.control.ChangedRecords(f.nextRecord)
	topics, nextTopic, allTopics := f.control.ChangedTopics(f.nextTopic)
	f.nextRecord, f.nextTopic = nextRecord, nextTopic
	return manage.Distinct(slices.Concat(topics, keys[string(table)])), allRecords && allTopics && !first
}

func (f *feed) await(ctx context.Context) {
	select {
	case <-f.rowsChanged:
	case <-f.catalog:
	case <-ctx.Done():
	}
}
