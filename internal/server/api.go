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

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
)

// httpStreams is the purpose of the streams on which nodes speak HTTP to each other.
const httpStreams = "http"

// openAPI makes the use cases and the HTTP API.
func (n *Server) openAPI() {
	n.openManage()
	n.openPeople()
	pages, past := n.openConsole()
	n.api = httpapi.New(httpapi.Options{
		Manage: n.manage, Alarms: n.alarms,
		Access: n.access, Authenticate: n.access.Authenticate, Approval: n.approval,
		Console: pages, History: past,

		Config: n.apiConfig(n.opts.Settings), Version: n.opts.Version, Log: daemon.Throttle(n.log, refusedEvery),
	})
}

func (n *Server) openManage() {
	o := manage.Options{Broker: n.broker, Host: n.storeHostOf, Settings: n.describe, Set: n.set}
	if n.cluster != nil {
		o.Cluster = &manage.Cluster{
			Shards: n.Shards, Leader: n.Leader, Borrow: n.Borrow, Settle: n.Settle, Operator: n.cluster.Operator,
			Dial: func(ctx context.Context, node uint64) (net.Conn, error) {
				return n.cluster.Dial(ctx, node, httpStreams)
			},
		}
	}
	n.manage = manage.New(o)
	n.closers = append(n.closers, n.manage.Close)
}

// storeHostOf is the address in the records of a shard.
func (n *Server) storeHostOf(shard string) netip.AddrPort {
	if shard == n.opts.Settings.Shard {
		return n.addresses.storeHost()
	}
	return n.shardDoor(shard).StoreHost(nil)
}

func (n *Server) apiConfig(s daemon.Settings) httpapi.Config {
	own, _ := os.Hostname() // without one, the others count
	hosts := slices.Concat(strings.Split(s.HTTPHosts, ","), s.Join, slices.Collect(maps.Values(s.Advertise)), []string{own, s.Bind})
	if u, err := url.Parse(s.ExternalURL); err == nil && u.Host != "" { // the links in alarms lead there
		hosts = append(hosts, u.Host)
	}
	for i, address := range hosts {
		hosts[i] = (&url.URL{Host: strings.TrimSpace(address)}).Hostname()
	}
	return httpapi.Config{Hosts: hosts, MaxMessageBytes: s.MaxMessageBytes}
}

// runHTTP serves clients, and other nodes, until ctx ends.
func (n *Server) runHTTP(ctx context.Context) error {
	if n.cluster != nil {
		n.cluster.Handle(httpStreams, func(_ uint64, c net.Conn) { n.http.ServeNode(c) })
	}
	return n.http.Run(ctx)
}
