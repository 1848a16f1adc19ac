package archival

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Options are what the use cases need besides the shards.
type Options struct {
	// Owner returns the owner of a topic, or "". It may be nil.
	Owner func(topic string) string
}

// Service has the use cases of the archive. Its methods may block, and are safe for concurrent use.
type Service struct {
	opts    Options
	router  *leader.Router
	catalog *broker.Broker // this node's broker of the control shard
	manage  *manage.Service
}

// New creates a service. m must use the same router.
func New(router *leader.Router, m *manage.Service, o Options) *Service {
	return &Service{opts: o, router: router, catalog: router.Catalog(), manage: m}
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
