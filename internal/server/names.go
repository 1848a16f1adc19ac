package server

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// nameServerAdapter passes the classic protocol's requests and connections to the name server.
type nameServerAdapter struct{ *nameserver.Server }

// Serve implements classic.NameServer.
func (d nameServerAdapter) Serve(s *remoting.Session, c *protocol.Command) *protocol.Command {
	return d.Server.Serve(s, c)
}

// Closed implements classic.NameServer.
func (d nameServerAdapter) Closed(s *remoting.Session) { d.Server.Closed(s) }

// openNames creates the name server of this node, and the registration with others.
func (n *Server) openNames(dir string) (err error) {
	n.names, err = nameserver.New(nameserver.Options{
		Dir: dir, FS: n.opts.Disk, Log: n.log, Changed: n.auditNameServerChange, Share: n.sharer(), Override: n.setNames, KeyLayout: n.keyLayout,
	})
	if err != nil {
		return err
	}
	local := n.localShard(n.opts.Settings.Shard)
	local.Address = func(c nameserver.Conn) string { return n.addresses.routeFor(c.Listener(), c.Local().Addr()) }
	local.ToolAddress = func(c nameserver.Conn) string {
		return n.addresses.routeFor(c.Listener(), n.forTools(c.Local().Addr()))
	}
	if len(n.opts.Settings.Nameservers) > 0 {
		n.registrar, err = nameserver.NewRegistrar(n.registrarOptions(local, n.controlAddress))
		if err != nil {
			return err
		}
	}
	n.broker.OnTopics(n.topicsChanged)
	n.names.SetLocal(n.withoutUnusedTemplate(local))
	return nil
}

// auditTime bounds how long it may take to audit an administrator's change.
const auditTime = 5 * time.Second

// auditNameServerChange records in the audit trail what an administrator has changed in the name server.
func (n *Server) auditNameServerChange(what, detail, by string) {
	ctx, cancel := context.WithTimeout(context.Background(), auditTime)
	defer cancel()
	if err := n.broker.Admin(&broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: by}}).AuditExternalChange(ctx, what, detail); err != nil && n.broker.Leader().Here {
		n.log.Warn("a change of the name server is not in the log", "change", what, "error", err)
	}
}

// topicsChanged tells the name servers of topics that the broker has made, changed or deleted.
func (n *Server) topicsChanged(names []string) {
	for _, name := range names {
		n.names.LocalTopicChanged(name)
	}
	if n.broker.Registry.Narrow() {
		n.templateChanged()
	}
	n.importedTopicsChanged(n.opts.Settings.Shard)
	if n.registrar != nil {
		n.registrar.Changed()
	}
}

// templateChanged renews the route of the template. In a large cluster that depends on the layout and on the number of topics.
func (n *Server) templateChanged() {
	if n.broker.Config().AutoCreateTopics {
		n.names.LocalTopicChanged(message.TopicAutoCreate)
	}
}

// allTopicsChanged tells the name servers that topics are to be shown differently.
func (n *Server) allTopicsChanged() {
	n.names.LocalChanged()
	for _, shard := range n.Shards() {
		n.importedTopicsChanged(shard)
	}
	if n.registrar != nil {
		n.registrar.Changed()
	}
}
