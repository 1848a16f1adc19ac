package topology

import (
	"context"
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Options are what the use cases need of a node in a cluster. All are nil on a single server.
type Options struct {
	Operator func() operator.Client // of this node
	// Takeovers lists the takeovers that have led to this cluster.
	Takeovers func() []takeover.Takeover
	// Remaining lists what delays the removal of a shard; nil if the shard stays.
	Remaining func(shard string) []string
}

// Service has the use cases of nodes, shards and takeovers. Its methods may block, and are safe for concurrent use.
type Service struct {
	opts    Options
	router  *leader.Router
	catalog *broker.Broker // this node's broker of the control shard
	manage  *manage.Service

	changingTakeover sync.Mutex
}

// New creates a service, and registers the handler of fencedOp. m must use the same router.
func New(router *leader.Router, m *manage.Service, o Options) *Service {
	s := &Service{opts: o, router: router, catalog: router.Catalog(), manage: m}
	fencedOp.Handle(m, func(ctx context.Context, _ manage.Shard, n fencedNode) (done struct{}, _ error) {
		return done, s.recordFenced(ctx, n)
	})
	return s
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
