package notify

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrNotAllowed says that an address is not on the allow-list.
var ErrNotAllowed = errors.New("not allowed by the setting alarm-allow")

// allowed is an entry of the allow-list: a network, or a name that counts for its public addresses only. Whoever controls the DNS of a name
// could otherwise point it at this machine or its neighbours.
type allowed struct {
	network netip.Prefix
	name    string // "*.x" stands for all names below x
	port    uint16 // 0: any
}

func parseAllowed(entry string) (a allowed, err error) {
	host := entry
	if h, port, splitErr := net.SplitHostPort(entry); splitErr == nil {
		if a.port = portNumber(port); a.port != 0 {
			host = h
		}
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		a.network = netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen())
		return a, nil
	}
	if a.network, err = netip.ParsePrefix(host); err == nil {
		return a, nil
	}
	a.name = canonical(host)
	if name := strings.TrimPrefix(a.name, "*."); name == "" || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return a, fmt.Errorf("alarm-allow: %q is no host name, *.domain, IP address or network, with or without :port", entry)
	}
	return a, nil
}

// portNumber parses a port, and returns 0 if the text is not a port.
func portNumber(text string) uint16 {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(n)
}

func canonical(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

func (a allowed) names(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || a.name == "" {
		return false
	}
	domain, wild := strings.CutPrefix(a.name, "*")
	return canonical(host) == a.name || wild && strings.HasSuffix(canonical(host), domain)
}

type allowList []allowed

// permits reports whether a host may be reached at one of its addresses.
func (l allowList) permits(host string, at netip.AddrPort) bool {
	ip := at.Addr().Unmap()
	return slices.ContainsFunc(l, func(a allowed) bool {
		return (a.port == 0 || a.port == at.Port()) && (a.network.Contains(ip) || a.names(host) && public(ip))
	})
}

// mayPermit reports whether the host could be permitted at all, before its name is resolved.
func (l allowList) mayPermit(host string, port uint16) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return l.permits(host, netip.AddrPortFrom(ip, port))
	}
	return slices.ContainsFunc(l, func(a allowed) bool { return (a.port == 0 || a.port == port) && (a.network.IsValid() || a.names(host)) })
}

// reserved are networks that package netip counts as public, but which are local or can wrap a local address.
var reserved = []string{
	"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "198.18.0.0/15", "240.0.0.0/4", "::/96", "64:ff9b::/32", "2001::/32", "2002::/16", "fec0::/10",
}

func public(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !slices.ContainsFunc(reserved, func(n string) bool { return netip.MustParsePrefix(n).Contains(ip) })
}

// dialTime is for each address of a host, so that a dead one leaves time for the next.
const dialTime = 4 * time.Second

// dial makes every HTTP connection, also after a redirect. It connects to the very address that it has checked.
func (s *Sender) dial(ctx context.Context, _, address string) (net.Conn, error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port := portNumber(text)
	if !s.allow.mayPermit(host, port) {
		return nil, fmt.Errorf("%s is %w", address, ErrNotAllowed)
	}
	ips, err := s.lookup(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	err = fmt.Errorf("%s is at %v, which is %w: a name there counts for public addresses only", address, ips, ErrNotAllowed)
	for _, ip := range ips {
		if at := netip.AddrPortFrom(ip.Unmap(), port); s.allow.permits(host, at) {
			var conn net.Conn
			if conn, err = s.connect(ctx, at.String()); err == nil {
				return conn, nil
			}
		}
	}
	return nil, err
}

func (s *Sender) connect(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	return s.opts.Dial(ctx, "tcp", address)
}
