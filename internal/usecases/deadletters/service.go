package deadletters

import (
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Service has the use cases of dead letters. Its methods may block, and are safe for concurrent use.
type Service struct {
	router  *leader.Router
	catalog *broker.Broker // this node's broker of the control shard
	manage  *manage.Service
	browse  *browse.Service

	startingResend sync.Mutex // held from checking the limits of resends until the new one is stored
}

// New creates a service. m and b must use the same router.
func New(router *leader.Router, m *manage.Service, b *browse.Service) *Service {
	return &Service{router: router, catalog: router.Catalog(), manage: m, browse: b}
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
