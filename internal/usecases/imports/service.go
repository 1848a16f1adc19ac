package imports

import (
	"context"
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Options are what the use cases need of their node. Operator and Dropped are required in a cluster.
type Options struct {
	Operator func() operator.Client // returns this node's operator client
	// Dropped is the epoch in which a shard of that name was last dropped, or 0.
	Dropped func(shard string) int
	// Reach returns an error if this node could not register with the name servers. It may be nil.
	Reach func(ctx context.Context, nameservers []string) error
}

// Service has the use cases of imports. Its methods may block, and are safe for concurrent use.
type Service struct {
	opts    Options
	router  *leader.Router
	catalog *broker.Broker // this node's broker of the control shard
	manage  *manage.Service

	importing sync.Mutex // held while an import begins or is abandoned
}

// New creates a service. m must use the same router.
func New(router *leader.Router, m *manage.Service, o Options) *Service {
	return &Service{opts: o, router: router, catalog: router.Catalog(), manage: m}
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
