package server

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/transport/secrecy"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// leaderStreams is the purpose of the streams that carry the operations of package leader.
const leaderStreams = "leader"

// openAPI creates the router to all shards, the use cases and the HTTP API.
func (n *Server) openAPI() {
	o, log := leader.Options{Control: n.broker, Memory: n.memory, Log: n.log}, daemon.Throttle(n.log, refusedEvery)
	admin := manage.Options{Settle: n.Settle, Settings: n.describe, Set: n.set, Retention: n.planRetention, Host: n.storeHostOf, Bindings: bindings{n}}
	if n.cluster != nil {
		admin.ForgetShard = n.forgetShard
		admin.InLayout = func(shard string) bool { return shards.Layout(n.broker).Find(shard) != nil }
		o.Cluster = &leader.Cluster{
			Shards: n.Shards, Leader: n.Leader, Borrow: n.Borrow,
			Dial: func(ctx context.Context, node uint64) (net.Conn, error) {
				return n.cluster.Dial(ctx, node, leaderStreams)
			},
		}
	}
	n.router = leader.New(o)
	admin.Anonymous = func() []string { return n.kafka.Anonymous() }
	admin.RouteAge, admin.Throttled = func() time.Duration { return n.settings().ShardDrainTime }, daemon.Throttle(n.log, refusedEvery)
	admin.Assignment = func(group string) manage.Assignment { return n.kafka.Assignment(group) }
	n.manage = manage.New(n.router, admin)
	n.openUseCases()
	if n.cluster != nil {
		n.openRemoval()
	}
	n.closers = append(n.closers, n.router.Close)
	leader.Handle(n.router, sampleOp, n.serveSample)
	n.openPeople()
	n.openSpool()
	gate := gateway.New(gateway.Options{Router: n.router, Host: n.storeHostOf, Settle: n.Settle, Spool: n.spool, MayUseSequences: n.mayUseSequences, Log: n.log})
	messages := messaging.New(gate, n.manage, n.browse)
	n.openAuditCopies(messages)
	n.openQueues(gate, n.openRouting(gate, messages))
	n.openProtocols(gate)
	limits := &limiting.Service{Catalog: n.broker, Manage: n.manage, Access: n.access, Samples: &n.samples}
	n.backups = n.openBackups()
	n.openChecklist(gate.Catalog())
	pages, past := n.openConsole(messages, limits)
	n.api = httpapi.New(httpapi.Options{
		Router: n.router, Messaging: messages, Manage: n.manage, Alarms: n.alarms, Limits: limits, Backups: n.backups, Spool: n.spool,
		Archival: n.archival, Browse: n.browse, DeadLetters: n.deadLetters, Deferred: n.deferred,
		Checklist: n.checklist, Imports: n.importService, Topology: n.topology, Routing: n.routing, Queues: n.queues,
		Access: n.access, Authenticate: n.access.Authenticate, Approval: n.approval,
		AuthenticateKey: (&access.KeyGuard{Check: n.authenticateSecret}).Authenticate, RequiresAuthentication: n.broker.RequiresAuthentication,
		AuthenticateCertificate: n.broker.AuthenticateCertificate, AuthenticateSignature: n.authenticateSignature,
		Current: func() bool { return n.cluster == nil || n.cluster.ControlIsCurrent() || n.spool.Isolated() }, Console: pages, History: past,

		Config: n.apiConfig(n.opts.Settings), Version: n.opts.Version, Log: log,
	})
	if n.cluster != nil {
		n.cluster.Handle(leaderStreams, func(_ uint64, c net.Conn) { n.router.Accept(c) })
	}
}

// authenticateSecret also counts a wrong secret of HTTP against the sign-ins of the other protocols.
func (n *Server) authenticateSecret(c *broker.Caller, user, secret string) error {
	err := n.broker.AuthenticateSecret(c, user, secret)
	if err != nil {
		n.frontends.failures.Add(admission.HTTP, c.Addr.Addr())
	}
	return err
}

// authenticateSignature slows down guessing as the other protocols do.
func (n *Server) authenticateSignature(ctx context.Context, c *broker.Caller, s *secrecy.Signature) error {
	err := n.broker.AuthenticateSignature(c, s.AccessKey, s.Text, s.MAC)
	n.frontends.listeners[admission.HTTP].ThrottleAuthFailures(ctx, c.Addr.Addr(), err != nil)
	return err
}

// storeHostOf returns the address in the records of a shard.
func (n *Server) storeHostOf(shard string) netip.AddrPort {
	if shard == n.opts.Settings.Shard {
		return n.addresses.storeHost()
	}
	return n.shardClassicOptions(shard).StoreHost(nil)
}

func (n *Server) apiConfig(s daemon.Settings) httpapi.Config {
	return httpapi.Config{Site: siteOf(s), MaxMessageBytes: s.MaxMessageBytes}
}

// listedSite has the hosts that the setting http-hosts names.
func listedSite(s daemon.Settings) frontend.Site {
	return frontend.Site{Hosts: hostNames(strings.Split(s.HTTPHosts, ",")), ExternalURL: s.ExternalURL}
}

// siteOf is listedSite with the server's own names.
func siteOf(s daemon.Settings) frontend.Site {
	site := listedSite(s)
	own, _ := os.Hostname() // without one, the others count
	hosts := slices.Concat(s.Join, slices.Collect(maps.Values(s.Advertise)), []string{own, s.Bind})
	if u, err := url.Parse(s.ExternalURL); err == nil && u.Host != "" { // the links in alarms lead there
		hosts = append(hosts, u.Host)
	}
	site.Hosts = append(site.Hosts, hostNames(hosts)...)
	return site
}

func hostNames(addresses []string) (hosts []string) {
	for _, address := range addresses {
		hosts = append(hosts, (&url.URL{Host: strings.TrimSpace(address)}).Hostname())
	}
	return hosts
}
