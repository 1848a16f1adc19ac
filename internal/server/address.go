package server

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
)

const (
	lookupTimeout = 2 * time.Second
	// addressPeriod is how often the store host is worked out again: a name or an interface may appear after the start.
	addressPeriod = 30 * time.Second
)

// addresses computes the addresses at which others find the broker. A route is for one client, and may depend on how that client connected.
// The store host is read by all clients, so there is only one.
type addresses struct {
	bound      netip.AddrPort // of the broker's listener
	advertised string         // host:port; "" if nothing is
	twoSides   bool           // external-ports is set
	machine    func() []netip.Addr
	lookup     func(ctx context.Context, network, host string) ([]netip.Addr, error)
	log        *slog.Logger

	resolved []netip.Addr // what the advertised host stood for last
	host     atomic.Pointer[netip.AddrPort]
}

func (n *Server) findAddresses() {
	a := &addresses{machine: machineAddresses, lookup: net.DefaultResolver.LookupNetIP, log: n.log}
	port := n.port(daemon.ListenerBroker)
	if len(n.listeners) > 0 { // all have the same address
		a.bound = netip.AddrPortFrom(n.listeners[0].Addr().(*net.TCPAddr).AddrPort().Addr(), uint16(port))
	}
	a.twoSides = len(n.opts.Settings.ExternalPorts) > 0
	a.advertised, _ = n.opts.Settings.Advertise.Address(daemon.ListenerBroker, port)
	a.refresh(context.Background())
	n.addresses = a
}

// storeHost returns the address in records and offset ids.
func (a *addresses) storeHost() netip.AddrPort { return *a.host.Load() }

// route returns the broker's address for a client that reached this node at an address.
func (a *addresses) route(reached netip.Addr) string {
	if a.advertised != "" {
		return a.advertised
	}
	return netip.AddrPortFrom(reached, a.bound.Port()).String()
}

// advertisesAt reports whether the clients of a listener are told the addresses in the setting advertise.
func (a *addresses) advertisesAt(listener string) bool {
	return !a.twoSides || daemon.IsExternal(listener)
}

// routeFor is route for a client of a listener.
func (a *addresses) routeFor(listener string, reached netip.Addr) string {
	return a.endpointFor(listener, cluster.Endpoint{ShardRecord: noderecord.ShardRecord{Port: int(a.bound.Port()), Advertise: a.advertised}}, reached)
}

// endpointFor is endpoint for a client of a listener.
func (a *addresses) endpointFor(listener string, e cluster.Endpoint, reached netip.Addr) string {
	if !a.advertisesAt(listener) {
		e.Advertise = ""
	}
	return endpoint(e, reached)
}

// public returns the route address for callers that pass it on or compare it with store hosts, to whom loopback would be of no use.
func (a *addresses) public(reached netip.Addr) string { return a.route(a.outside(reached)) }

func (a *addresses) outside(reached netip.Addr) netip.Addr {
	if reached.IsLoopback() {
		return a.storeHost().Addr()
	}
	return reached
}

// run keeps the store host up to date until ctx ends.
func (a *addresses) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(addressPeriod):
			a.refresh(ctx)
		}
	}
}

// refresh works out the store host: the advertised address, else the bound one, else the machine's.
func (a *addresses) refresh(ctx context.Context) {
	port, before := a.bound.Port(), a.host.Load()
	if name, text, err := net.SplitHostPort(a.advertised); err == nil {
		n, _ := strconv.ParseUint(text, 10, 16) // checked with the settings
		port = uint16(n)
		if found, err := a.resolve(ctx, name); err == nil {
			a.resolved = found
		} else if before == nil {
			a.log.Warn("the advertised name has no address here; offset ids hold this machine's until it has one", "advertise", name, "error", err)
		}
	}
	ip := prefer4(a.resolved)
	if !ip.IsValid() || ip.IsUnspecified() {
		ip = a.bound.Addr().Unmap()
	}
	if !ip.IsValid() || ip.IsUnspecified() {
		ip = prefer4(a.machine())
	}
	if !ip.IsValid() {
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	if host := netip.AddrPortFrom(ip, port); before == nil || host != *before {
		a.host.Store(&host)
		a.log.Info("address in store hosts and offset ids", "address", host.String())
	}
}

// resolve gives the addresses that a host stands for on other machines, sorted: DNS answers rotate.
func (a *addresses) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := a.lookup(ctx, "ip", host)
	if !strings.EqualFold(host, "localhost") { // many machines know their own name as 127.0.1.1
		found = slices.DeleteFunc(found, netip.Addr.IsLoopback)
	}
	slices.SortFunc(found, netip.Addr.Compare)
	return found, err
}

// prefer4 returns the first IPv4 address, which every client can decode, else the first address; it is not valid if there is none.
func prefer4(list []netip.Addr) netip.Addr {
	if len(list) == 0 {
		return netip.Addr{}
	}
	return list[max(slices.IndexFunc(list, func(ip netip.Addr) bool { return ip.Unmap().Is4() }), 0)].Unmap()
}

// machineAddresses lists the addresses by which other machines may reach this one; on Linux, those of the default route's interface first.
func machineAddresses() []netip.Addr {
	// What cannot be read offers no address.
	routes, _ := os.ReadFile("/proc/net/route")
	interfaces, _ := net.Interfaces()
	main := defaultInterface(string(routes))
	var first, rest []netip.Addr
	for _, in := range interfaces {
		if in.Flags&net.FlagRunning == 0 || in.Flags&net.FlagLoopback != 0 {
			continue
		}
		list, _ := in.Addrs()
		for _, addr := range list {
			switch p, err := netip.ParsePrefix(addr.String()); {
			case err != nil || !p.Addr().IsGlobalUnicast():
			case in.Name == main:
				first = append(first, p.Addr())
			default:
				rest = append(rest, p.Addr())
			}
		}
	}
	return append(first, rest...)
}

// defaultInterface names the interface of the first default route in the text of /proc/net/route.
func defaultInterface(routes string) string {
	const mask = 7 // column
	for line := range strings.Lines(routes) {
		if f := strings.Fields(line); len(f) > mask && f[mask] == "00000000" {
			return f[0]
		}
	}
	return ""
}
