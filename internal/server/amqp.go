package server

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/amqp"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/stomp"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// openQueues creates the service of queues, which runs whether or not this node has a port for them. It needs n.routing.
func (n *Server) openQueues(g *gateway.Gateway, replica *graph.Replica) {
	n.queues = queues.New(queues.Options{
		Router: n.router, Gateway: g, Manage: n.manage, Routing: n.routing, Graph: replica, Notation: mapping.Notation{}, Log: daemon.Throttle(n.log, refusedEvery),
		AckTimeout:   func() time.Duration { return n.opts.Reload.Current().ConsumerTimeout },
		AwaitCurrent: func(ctx context.Context) error { return n.host.AwaitCurrent(ctx) },
	})
}

func (n *Server) openAMQP(l *frontend.Listener) frontend.Server {
	return amqp.New(amqp.Options{Listener: l, Queues: n.queues, Version: n.opts.Version})
}

func (n *Server) openSTOMP(l *frontend.Listener) frontend.Server {
	site := func() frontend.Site { return listedSite(n.settings().Settings) }
	return stomp.New(stomp.Options{Listener: l, Queues: n.queues, Version: n.opts.Version, Site: site})
}
