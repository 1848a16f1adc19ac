package server

import (
	"net/http"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/console"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// openConsole creates the console, and returns it with the history that its charts show.
func (n *Server) openConsole(messages *messaging.Service, limits *limiting.Service) (http.Handler, *history.History) {
	n.openHistory()
	past := &n.history.History
	o := console.Options{
		Identify: func(r *http.Request) (*broker.Caller, error) { return n.api.Caller(r) },
		Manage:   n.manage, Messaging: messages, Access: n.access, Approval: n.approval, Alarms: n.alarms, Limits: limits, Backups: n.backups, Samples: &n.samples, History: past,
		Archival: n.archival, Browse: n.browse, DeadLetters: n.deadLetters, Deferred: n.deferred,
		Checklist: n.checklist, Imports: n.importService, Topology: n.topology, Routing: n.routing, Queues: n.queues,
		Cluster: n.broker.Config().Cluster, Version: n.opts.Version, Now: n.opts.Now, Log: daemon.Throttle(n.log, refusedEvery),
		Settings: n.consoleSettings, Spool: n.spool, SignOn: n.signOn, ExternalURL: strings.TrimRight(n.opts.Settings.ExternalURL, "/"),
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return console.New(o), past
}

// consoleSettings lists this node's settings under their own names.
func (n *Server) consoleSettings() (list []console.Setting) {
	state := n.settings()
	for _, t := range daemon.Table {
		list = append(list, console.Setting{
			Name: t.Name, Value: t.Value(state.Settings), Source: state.Source(t.Name), Default: t.Default, Help: t.HelpText(), Range: t.Range(),
			Aliases: t.RocketMQ, Choices: t.Choices(), Changeable: t.Reloadable,
		})
	}
	return list
}
