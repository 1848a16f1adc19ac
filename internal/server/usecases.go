package server

import (
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
)

// useCases are the services that build on package manage, one for each subject.
type useCases struct {
	browse      *browse.Service
	deadLetters *deadletters.Service
}

// openUseCases needs n.router and n.manage.
func (n *Server) openUseCases() {
	n.browse = browse.New(n.router, n.manage)
	n.deadLetters = deadletters.New(n.router, n.manage, n.browse)
}
