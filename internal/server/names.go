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

// nameDoor gives the name server the connections of the door.
type nameDoor struct{ *nameserver.Server }

// Serve implements classic.NameServer.
func (d nameDoor) Serve(s *remoting.Session, c *protocol.Command) *protocol.Command {
	return d.Server.Serve(s, c)
}

// Closed implements classic.NameServer.
func (d nameDoor) Closed(s *remoting.Session) { d.Server.Closed(s) }

// openNames makes the name server of this node, and the registration with others.
func (n *Server) openNames(dir string) (err error) {
	n.names, err = nameserver.New(nameserver.Options{Dir: dir, FS: n.opts.Disk, Log: n.log, Changed: n.noteNames, Share: n.sharer(), Override: n.setNames})
	if err != nil {
		return err
	}
	local := n.localShard(n.opts.Settings.Shard)
	local.Address = func(c nameserver.Conn) string { return n.addresses.routeFor(c.Local(), c.Local().Addr()) }
	local.ToolAddress = func(c nameserver.Conn) string { return n.addresses.routeFor(c.Local(), n.forTools(c.Local().Addr())) }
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

// noteTime bounds how long a note of an administrator's change may take.
const noteTime = 5 * time.Second

// noteNames writes down what an administrator changed in the name server.
func (n *Server) noteNames(what, detail, by string) {
	ctx, cancel := context.WithTimeout(context.Background(), noteTime)
	defer cancel()
	if err := n.broker.Admin(&broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: by}}).Note(ctx, what, detail); err != nil && n.broker.Leader().Here {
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
