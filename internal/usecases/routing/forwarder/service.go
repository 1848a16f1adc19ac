package forwarder

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// maxSteps bounds the steps of a node whose messages are in memory.
const maxSteps = 128

// Options supply the dependencies of a [Service].
type Options struct {
	// Host is the store host of a shard's messages.
	Host func(shard string) netip.AddrPort
	// IsOrphan reports whether a barrier will never learn what it waits for.
	IsOrphan func(context.Context, barrier.Question) bool
	Log      *slog.Logger
}

// Service is a node's part in forwarding. It is safe for concurrent use.
type Service struct {
	opts    Options
	router  *leader.Router
	control *broker.Broker // this node's replica
	graph   *graph.Replica
	slots   chan struct{} // one for each step under way
	led     sync.Map      // *shard by *broker.Broker

	sampling  sync.Mutex // guards the following
	sampledAt time.Time
	sampled   map[string]int64 // the copies of each binding at that time
}

var server = broker.ServerCaller()

func asServer(shard string) leader.Target {
	return leader.Target{Shard: shard, Identity: admission.ServerIdentity()}
}

// New creates the service, and adds its operations to the router.
func New(router *leader.Router, g *graph.Replica, o Options) *Service {
	s := &Service{opts: o, router: router, control: router.Catalog(), graph: g, slots: make(chan struct{}, maxSteps), sampledAt: time.Now()}
	leader.Handle(router, deliverOp, s.serveDelivery)
	leader.Handle(router, reachOp, s.serveReach)
	leader.Handle(router, statusOp, s.serveStatus)
	leader.Handle(router, fenceOp, func(ctx context.Context, at leader.Shard, _ struct{}) (message.Position, error) { return at.Fence(ctx) })
	return s
}

var fenceOp = leader.Op[struct{}, message.Position]{Name: "fence-bindings", Repeatable: true}

// catchUp returns when this node knows all bindings and topics that any node has seen.
func (s *Service) catchUp(ctx context.Context) error {
	if !s.router.Clustered() {
		return nil
	}
	at, err := fenceOp.Call(ctx, s.router, asServer(s.router.Control()), struct{}{})
	if err != nil {
		return err
	}
	return s.control.AwaitApplied(ctx, at)
}

// sourceTopics lists the topics from which bindings lead.
func (s *Service) sourceTopics() []graph.Node {
	topics := s.graph.Graph().Sources()
	if _, ok := s.control.CatalogTopic(admission.DelayedTopic); ok {
		topics = append(topics, admission.DelayedTopic)
	}
	return topics
}

// bindingsOf lists the bindings of a topic that have effect, the oldest first.
func (s *Service) bindingsOf(topic routed.Topic) []*graph.Binding {
	if topic.Name == admission.DelayedTopic {
		return []*graph.Binding{graph.DueBinding}
	}
	return slices.DeleteFunc(s.graph.Graph().From(topic.Name), func(b *graph.Binding) bool { return b.FromID != topic.ID })
}

func (s *Service) exists(topic routed.Topic) bool {
	t, ok := s.control.CatalogTopic(topic.Name)
	return ok && t.ID == topic.ID
}
