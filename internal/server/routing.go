package server

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/forwarder"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// openRouting needs the other use cases and n.access.
func (n *Server) openRouting(gate *gateway.Gateway, messages *messaging.Service) *graph.Replica {
	replica, log := graph.NewReplica(n.broker, n.access.Lookup), daemon.Throttle(n.log, refusedEvery)
	replica.UseTypedHeaders(mapping.TypedHeaders)
	n.forwarder = forwarder.New(n.router, replica, forwarder.Options{
		Host: n.storeHostOf, Log: log, IsOrphan: func(ctx context.Context, q barrier.Question) bool { return n.manage.MayPass(ctx, q, nil) },
	})
	n.routing = routing.New(routing.Options{
		Router: n.router, Gateway: gate, Manage: n.manage, Browse: n.browse, Messaging: messages, Graph: replica, Forwarder: n.forwarder, Samples: &n.samples,
		Users: n.access.Lookup, Owner: func(topic string) string { return n.approval.Owner(approval.Topic, topic) },
		Spread: func(ctx context.Context) { n.host.Spread(ctx) }, Log: log,
	})
	if n.cluster != nil {
		n.broker.AddDuty(broker.Duty{Begin: func(context.Context) error { return nil }, Run: n.forwardControl})
	}
	return replica
}

func (n *Server) forwardControl(ctx context.Context) error { return n.forwarder.Lead(ctx, n.broker) }

// publish looks up the service late, because the classic handler is created first.
func (n *Server) publish(ctx context.Context, by *broker.Caller, exchange string, message []byte) ([]byte, error) {
	return n.routing.PublishJSON(ctx, by, exchange, message)
}

// bindings gives the use cases that change the shape of topics a view of routing, which is opened after them.
type bindings struct{ *Server }

// Of implements [manage.Bindings].
func (n bindings) Of(topic string) []string { return n.routing.BindingsOf(topic) }

// Progress implements [manage.Bindings].
func (n bindings) Progress(b *broker.Broker, topic string, fromQueue int32) []sample.Binding {
	return n.forwarder.Progress(b, topic, fromQueue)
}

// StoppedByAuthentication implements [manage.Bindings].
func (n bindings) StoppedByAuthentication() []string { return n.queues.StoppedByAuthentication() }
