package daemon

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// checkAdvertised warns if clients are told an address on which the server does not listen. It is no error: NAT may lead here.
func (l *loader) checkAdvertised(s Settings) {
	told, ok := s.Advertise.Address(ListenerBroker, max(s.BrokerPort, 0))
	if !ok {
		return
	}
	if why := whyUnreachable(s, told, isOwnAddress); why != "" {
		l.warnings = append(l.warnings, fmt.Sprintf("%s: clients are told %s, %s. Unless NAT or a proxy leads from there to this server, "+
			"correct it or --bind, or remove it: clients then get the one that they connected to",
			l.given["advertise"].location(), strings.TrimSuffix(told, ":0"), why))
	}
}

// whyUnreachable returns why the server does not listen on told, a host:port; "" if it does or may. It neither connects nor resolves names.
func whyUnreachable(s Settings, told string, own func(netip.Addr) bool) string {
	const deaf = "where this server does not listen: "
	host, port, _ := net.SplitHostPort(told) // both were checked when they were read
	bound, _ := netip.ParseAddr(s.Bind)
	bound = bound.Unmap().WithZone("")
	ip, _ := netip.ParseAddr(host) // not valid for a name
	ip = ip.Unmap()
	if strings.EqualFold(host, "localhost") {
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		if bound == netip.IPv6Loopback() {
			ip = bound
		}
	}
	served := port == "0" || slices.ContainsFunc(Listeners, func(l string) bool { return s.Port(l) > 0 && strconv.Itoa(s.Port(l)) == port })
	switch {
	case ip.IsUnspecified():
		return "which every client takes for its own machine"
	case !ip.IsValid() && bound.IsLoopback():
		return "but this server listens only on " + s.Bind + ", which other machines cannot reach"
	case ip.IsValid() && !bound.IsUnspecified() && ip != bound:
		return deaf + "it is bound to " + s.Bind
	case ip.IsValid() && bound.IsUnspecified() && !ip.IsLoopback() && !own(ip):
		return deaf + "no interface of this machine has that address"
	case port == "0" && s.BrokerPort == Off:
		return deaf + "broker-port is off"
	case !served && len(s.ExternalPorts) == 0: // every port speaks every protocol; with external ports, a balancer or NAT maps the numbers
		return deaf + "none of its ports is " + port
	}
	return ""
}

// isOwnAddress reports whether an interface of this machine has an address; true if they cannot be listed.
func isOwnAddress(ip netip.Addr) bool {
	list, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(list, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}
