package deferred

import "github.com/metaqio/metaq/internal/usecases/manage"

// Service has the use cases. Its methods may block, and be called by any goroutine.
type Service struct{ manage *manage.Service }

// New makes a service.
func New(m *manage.Service) *Service { return &Service{m} }
