package server

import (
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/auditcopy"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/checklist"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/forwarder"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// useCases are the services that build on package manage, one for each subject.
type useCases struct {
	archival          *archival.Service
	auditCopies       auditcopy.Copier
	browse            *browse.Service
	checklist         *checklist.Service
	deadLetters       *deadletters.Service
	deferred          *deferred.Service
	forwarder         *forwarder.Service
	routing           *routing.Service
	queues            *queues.Service
	importService     *imports.Service
	kafkaTransactions *kafkatxn.Service
	topology          *topology.Service
}

// openUseCases needs n.router and n.manage.
func (n *Server) openUseCases() {
	importOptions, topologyOptions := imports.Options{Reach: n.reachNameservers}, topology.Options{}
	if n.cluster != nil {
		importOptions.Operator = n.cluster.Operator
		importOptions.Dropped = func(shard string) int { return shards.Layout(n.broker).Dropped[shard] }
		topologyOptions.Operator, topologyOptions.Takeovers = n.cluster.Operator, n.cluster.Takeovers
		topologyOptions.Remaining = func(shard string) []string { return n.removal.Remaining(shard) }
	}
	owner := func(topic string) string { return n.approval.Owner(approval.Topic, topic) }
	n.archival = archival.New(n.router, n.manage, archival.Options{Owner: owner})
	n.browse = browse.New(n.router, n.manage)
	n.deadLetters = deadletters.New(n.router, n.manage, n.browse)
	n.openKafkaTransactions()
	n.deferred = deferred.New(n.manage, n.kafkaTransactions)
	n.importService = imports.New(n.router, n.manage, importOptions)
	n.topology = topology.New(n.router, n.manage, topologyOptions)
}
