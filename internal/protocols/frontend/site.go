package frontend

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Site says under which names browsers reach a node. Every path of HTTP judges the headers Host and Origin by it.
type Site struct {
	Hosts       []string // besides localhost and IP addresses; "*" stands for any
	ExternalURL string   // possibly of a proxy; may be empty
}

// Lists reports whether a host is one of Hosts.
func (s Site) Lists(host string) bool {
	return slices.ContainsFunc(s.Hosts, func(name string) bool { return name == "*" || host != "" && strings.EqualFold(name, host) })
}

// OwnsHost reports whether a Host header names this server. A web page can point its own host name at the server (DNS rebinding), but
// cannot do so with an IP address.
func (s Site) OwnsHost(hostPort string) bool {
	host := strings.TrimSuffix((&url.URL{Host: hostPort}).Hostname(), ".")
	_, err := netip.ParseAddr(host)
	return err == nil || host == "" || strings.EqualFold(host, "localhost") || s.Lists(host)
}

// OwnsOrigin reports whether a page has come from the host and port that its request names, or from the external URL, because a proxy may
// replace the Host header.
func (s Site) OwnsOrigin(origin, hostPort string) bool {
	page, err := url.Parse(origin)
	return err == nil && page.Host != "" && (page.Host == hostPort || origin == OriginOf(s.ExternalURL))
}

// OriginOf returns the Origin header that a browser sends for a page at a URL, or "" if the URL has no host.
func OriginOf(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return ""
	}
	defaultPort := ":80"
	if u.Scheme == "https" {
		defaultPort = ":443"
	}
	return u.Scheme + "://" + strings.TrimSuffix(strings.ToLower(u.Host), defaultPort)
}
