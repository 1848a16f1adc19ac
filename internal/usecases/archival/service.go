package archival

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Options are what the use cases need besides the shards.
type Options struct {
	// Owner is that of a topic; empty if it has none. It may be nil.
	Owner func(topic string) string
}

// Service has the use cases. Its methods may block, and be called by any goroutine.
type Service struct {
	opts    Options
	router  *leader.Router
	catalog *broker.Broker // this node's broker of the control shard
	manage  *manage.Service
}

// New makes a service. m is that of the same router.
func New(router *leader.Router, m *manage.Service, o Options) *Service {
	return &Service{opts: o, router: router, catalog: router.Catalog(), manage: m}
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
