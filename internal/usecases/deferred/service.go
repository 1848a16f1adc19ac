package deferred

import (
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Service has the use cases of delayed messages, open transactions and XA branches. Its methods may block, and are safe for concurrent use.
type Service struct {
	manage *manage.Service
	kafka  *kafkatxn.Service
}

// New creates a service.
func New(m *manage.Service, kafka *kafkatxn.Service) *Service { return &Service{m, kafka} }
