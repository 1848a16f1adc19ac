package manage

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// Shard is the context of an operation: the shard on which it runs, and the caller.
type Shard struct {
	*broker.Broker
	Name   string
	Caller *broker.Caller
	m      *Service
}

func (s Shard) admin() *admin.Admin { return s.Admin(s.Caller) }

// Catalog is this node's broker of the control shard.
func (s Shard) Catalog() *broker.Broker { return s.m.catalog }

// Clustered reports whether this node belongs to a cluster.
func (s Shard) Clustered() bool { return s.m.router.Clustered() }

// Bindings measures the bindings of a topic in the shard's queues from one on.
func (s Shard) Bindings(topic string, fromQueue int32) []sample.Binding {
	if s.m.opts.Bindings == nil {
		return nil
	}
	return s.m.opts.Bindings.Progress(s.Broker, topic, fromQueue)
}

// StoreHost is the address in the shard's messages.
func (s Shard) StoreHost() netip.AddrPort { return s.m.opts.Host(s.Name) }

// Op is the part of a use case that runs at the leader of a shard. The use case has admitted the caller.
type Op[In, Out any] struct{ op leader.Op[In, Out] }

// handlers add the operations to the router of a new service. They do not change once the program is initialized.
var handlers []func(*Service)

// Define defines an operation that changes state. Call it only to initialize a package-level variable.
func Define[In, Out any](name string, run func(context.Context, Shard, In) (Out, error)) Op[In, Out] {
	op := Declare[In, Out](name)
	handlers = append(handlers, func(m *Service) { op.Handle(m, run) })
	return op
}

// DefineRead is [Define] for an operation that changes nothing. It is repeated at the next leader if its answer is lost.
func DefineRead[In, Out any](name string, run func(context.Context, Shard, In) (Out, error)) Op[In, Out] {
	op := Op[In, Out]{leader.Op[In, Out]{Name: name, Large: true, Repeatable: true}}
	handlers = append(handlers, func(m *Service) { op.register(m, run) })
	return op
}

// Declare is [Define] for an operation whose code needs the service of another package. Each node has to call [Op.Handle] for it.
func Declare[In, Out any](name string) Op[In, Out] {
	return Op[In, Out]{leader.Op[In, Out]{Name: name, Large: true}}
}

// Handle registers the handler of an operation from [Declare]. The handler runs after the shard has confirmed its leadership.
func (op Op[In, Out]) Handle(m *Service, run func(context.Context, Shard, In) (Out, error)) {
	op.register(m, func(ctx context.Context, s Shard, in In) (out Out, err error) {
		if err := s.ConfirmLead(ctx); err != nil {
			return out, err
		}
		return run(ctx, s, in)
	})
}

func (op Op[In, Out]) register(m *Service, run func(context.Context, Shard, In) (Out, error)) {
	leader.Handle(m.router, op.op, func(ctx context.Context, s leader.Shard, in In) (Out, error) {
		return run(ctx, Shard{s.Broker, s.Name, s.Caller, m}, in)
	})
}

// On runs the operation at one shard; "" names the only one.
func (op Op[In, Out]) On(ctx context.Context, m *Service, c *broker.Caller, shard string, in In) (out Out, err error) {
	if shard, err = m.router.Resolve(shard); err != nil {
		return out, err
	}
	return op.op.Call(ctx, m.router, leader.Target{Shard: shard, Identity: c.Identity}, in)
}

// All runs the operation at all shards at once, and names those that cannot answer. Shards that do not have the topic or group are left out. It
// fails if no shard answers, or if one refuses for another reason.
func (op Op[In, Out]) All(ctx context.Context, m *Service, c *broker.Caller, in In) (outs []Out, missing []string, err error) {
	return op.Some(ctx, m, c, "", in)
}

// Some runs the operation on the named shard or, for "", on all shards as [Op.All] does.
func (op Op[In, Out]) Some(
	ctx context.Context, m *Service, c *broker.Caller, only string, in In,
) (outs []Out, missing []string, err error) {
	return op.among(ctx, m, c, m.ChooseShards(only), in)
}

// ofTopic is All, but in a large cluster it asks only the shards that have a topic.
func (op Op[In, Out]) ofTopic(ctx context.Context, m *Service, c *broker.Caller, topic string, in In) (outs []Out, missing []string, err error) {
	shards := m.shards()
	if t, exists := m.catalog.CatalogTopic(topic); exists && m.catalog.Registry.Narrow() {
		if own := slices.DeleteFunc(slices.Clone(shards), func(shard string) bool { _, there := t.On(shard); return !there }); len(own) > 0 {
			shards = own
		}
	}
	return op.among(ctx, m, c, shards, in)
}

func (op Op[In, Out]) among(ctx context.Context, m *Service, c *broker.Caller, shards []string, in In) (outs []Out, missing []string, err error) {
	results, errs := op.each(ctx, m, c, shards, in)
	var absent, silent error
	for i, err := range errs {
		switch {
		case err == nil:
			outs = append(outs, results[i])
		case IsAbsent(err):
			absent = err
		case refusal.Is(err, refusal.Unavailable, refusal.NotLeading):
			missing, silent = append(missing, shards[i]), err
		default:
			return nil, nil, err
		}
	}
	if len(outs) == 0 {
		return nil, missing, cmp.Or(silent, absent)
	}
	return outs, missing, nil
}

// IsAbsent reports whether an error says that a shard lacks the topic, group, offset or message.
func IsAbsent(err error) bool {
	return refusal.Is(err, refusal.TopicNotFound, refusal.GroupNotFound, refusal.NoOffset, refusal.NoMessage)
}

// ChooseShards names one shard or, for "", all.
func (m *Service) ChooseShards(only string) []string {
	if only != "" {
		return []string{only}
	}
	return m.shards()
}

// each runs the operation at some shards at once: at the first in this goroutine.
func (op Op[In, Out]) each(ctx context.Context, m *Service, c *broker.Caller, shards []string, in In) ([]Out, []error) {
	return leader.Each(shards, func(shard string) (Out, error) { return op.On(ctx, m, c, shard, in) })
}
