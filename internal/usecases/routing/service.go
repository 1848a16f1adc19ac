package routing

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/routing/forwarder"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// Options supply the dependencies of a [Service].
type Options struct {
	Router    *leader.Router
	Gateway   *gateway.Gateway
	Manage    *manage.Service
	Browse    *browse.Service
	Messaging *messaging.Service
	Graph     *graph.Replica
	Forwarder *forwarder.Service
	Samples   *sample.Feed
	Users     func(name string) (access.User, bool)
	// Owner returns the user who owns a topic, or "".
	Owner func(topic string) string
	// Spread waits a moment for all nodes to apply what the control shard has.
	Spread func(context.Context)
	Log    *slog.Logger
}

// Service has the use cases of routing. Its methods may block, and are safe for concurrent use.
type Service struct {
	opts    Options
	control *broker.Broker // this node's replica
	manage  *manage.Service

	changing chan struct{} // a lock that serializes changes; guards the following
	swept    uint64        // the term in which all bindings were compared with the topics
	next     int64         // in the journal, from which the deleted topics may still have bindings
}

// New creates the service.
func New(o Options) *Service {
	return &Service{opts: o, control: o.Router.Catalog(), manage: o.Manage, changing: make(chan struct{}, 1), next: -1}
}

func (s *Service) graph() *graph.Graph { return s.opts.Graph.Graph() }

// edit is what a change writes and audits. Without changes nothing happens.
type edit struct {
	changes []records.Change
	audit   audit.Change
}

// change plans an edit while no other one runs, and stores it.
func (s *Service) change(ctx context.Context, by *broker.Caller, plan func() (edit, error)) error {
	var e edit
	err := s.exclusively(ctx, func(ctx context.Context) (err error) {
		if e, err = plan(); err != nil || len(e.changes) == 0 {
			return err
		}
		if err := s.control.RequireFormat(ctx, entry.FormatRouting); err != nil {
			return err
		}
		return s.control.Audit.Do(ctx, by, &e.audit, func(ctx context.Context) error { return s.control.Records.WriteAllSynced(ctx, e.changes...) })
	})
	if err == nil && len(e.changes) > 0 {
		s.opts.Spread(ctx)
	}
	return err
}

// exclusively runs f at the leader of the control shard, when no deleted topic has a binding any more.
func (s *Service) exclusively(ctx context.Context, f func(context.Context) error) error {
	select {
	case s.changing <- struct{}{}:
		defer func() { <-s.changing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	l := s.control.Leader()
	if !l.Here {
		return refusal.ErrFollower
	}
	ctx = s.control.InTerm(ctx, l.Term)
	if err := s.removeOrphans(ctx, l.Term); err != nil {
		return err
	}
	return f(ctx)
}

// removeOrphans removes the bindings of deleted topics. REQUIRES: changing.
func (s *Service) removeOrphans(ctx context.Context, term uint64) error {
	topics, next, complete := s.control.ChangedTopics(s.next)
	var suspects []*graph.Binding
	if !complete || s.swept != term {
		topics, suspects = nil, s.graph().Bindings("")
	}
	for _, topic := range manage.Distinct(topics) {
		suspects = append(suspects, s.graph().Bindings(graph.Node(topic))...)
	}
	for _, b := range suspects {
		if s.graph().Binding(b.Name) == nil || !s.isOrphan(b) {
			continue
		}
		change := audit.Change{Action: "delete with its topic", Kind: kindBinding, Name: b.Name, Before: b.Definition}
		err := s.control.Audit.Do(ctx, broker.ServerCaller(), &change, func(ctx context.Context) error {
			return s.control.Records.Write(ctx, graph.Bindings.Delete(b.Name))
		})
		if err != nil {
			return err
		}
	}
	s.swept, s.next = term, next
	return nil
}

// isOrphan reports whether an end of a binding is deleted. The leader removes such a binding a moment later.
func (s *Service) isOrphan(b *graph.Binding) bool {
	return !s.exists(b.From, b.FromID) || !s.exists(b.To, b.ToID)
}

// exists reports whether a node is there: a topic with an ID, or an exchange.
func (s *Service) exists(n graph.Node, id uint64) bool {
	if name, ok := n.Exchange(); ok {
		return s.graph().Exchange(name) != nil
	}
	t, ok := s.control.CatalogTopic(string(n))
	return ok && t.ID == id
}

// sweepPause is the least time between two looks for deleted topics.
const sweepPause = 250 * time.Millisecond

// Run removes the bindings of deleted topics while this node leads the control shard, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed, l := graph.Bindings.Changed(s.control.Records), s.control.Leader()
		var retry <-chan time.Time
		if l.Here && graph.Bindings.Len(s.control.Records) > 0 {
			changed = s.control.CatalogChanged()
			if err := s.exclusively(ctx, func(context.Context) error { return nil }); err != nil && ctx.Err() == nil {
				retry = time.After(sweepPause)
				s.opts.Log.Warn("the bindings of deleted topics are not removed yet; that is tried again", "error", err)
			}
		}
		select {
		case <-changed:
		case <-l.Changed:
		case <-retry:
		case <-ctx.Done():
		}
		period.Sleep(ctx, sweepPause)
	}
	return nil
}

// The kinds of audit events.
const kindBinding, kindExchange = "binding", "exchange"

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}

// checkName refuses a name that a URL, a rule or the name of a topic for dead letters could not have.
func checkName(kind, name string, limit int) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	if name == "" || len(name) > limit || strings.Trim(name, letters+"._-") != "" || !strings.Contains(letters, name[:1]) {
		return refusal.New(refusal.InvalidName, "%.200q is no name for %s: that has 1 to %d ASCII letters, digits and, behind the first, any of ._-", name, kind, limit)
	}
	return nil
}

// atLimit refuses one more of something that has reached its limit.
func atLimit(count, limit int, what string) error {
	if count < limit {
		return nil
	}
	return refusal.New(refusal.Conflict, "the limit of %d %s is reached: remove those that are not needed", limit, what)
}
