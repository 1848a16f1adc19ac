package browse

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Service reads stored messages. Its methods may block, and are safe for concurrent use.
type Service struct {
	router  *leader.Router
	catalog *broker.Broker // this node's broker of the control shard
	manage  *manage.Service
}

// New creates a service. m must use the same router.
func New(router *leader.Router, m *manage.Service) *Service {
	return &Service{router: router, catalog: router.Catalog(), manage: m}
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
