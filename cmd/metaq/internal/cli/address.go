package cli

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// DefaultPort is the port of an address that has none: that of the name server.
const DefaultPort = "9876"

const defaultNodePort = "10911"

// Address is one server of a list.
type Address struct {
	HostPort string
	Scheme   string // http, https, or empty if the address is no URL

	user *url.Userinfo
	path string // below which a proxy serves the API
}

// Addresses is a list of servers, of which the first that answers is used.
type Addresses []Address

// ParseAddresses reads addresses that are separated by commas, semicolons or spaces. Each is HOST, HOST:PORT, or a URL with http:// or https://.
// A URL without a port has that of its scheme, and any other address defaultPort.
func ParseAddresses(text, defaultPort string) (list Addresses, err error) {
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' || r == ',' || unicode.IsSpace(r) }) {
		a, err := parseAddress(item, defaultPort)
		if err != nil {
			return nil, Usagef("address %q: %w; write HOST, HOST:PORT or http://HOST:PORT, and an IPv6 address as [::1]:%s", item, err, defaultPort)
		}
		list = append(list, a)
	}
	switch {
	case len(list) == 0:
		return nil, Usagef("address %q names no server", text)
	case list.has("http") && list.has("https"):
		return nil, Usagef("the addresses %q mix http:// and https://: use TLS for all or for none", text)
	}
	return list, nil
}

// ParseNode reads the address of one node of a cluster. Its default port is the broker's. HOST:PORT stays as it is written, because a node
// is known by its text in --join.
func ParseNode(text string) (string, error) {
	list, err := ParseAddresses(text, defaultNodePort)
	switch text = strings.TrimSpace(text); {
	case err != nil:
		return "", err
	case len(list) > 1:
		return "", Usagef("%q names %d nodes: name one", text, len(list))
	case strings.EqualFold(text, list[0].HostPort):
		return text, nil
	}
	return list[0].HostPort, nil
}

func parseAddress(text, defaultPort string) (Address, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return Address{HostPort: net.JoinHostPort(ip.String(), defaultPort)}, nil
	}
	if ipPort, err := netip.ParseAddrPort(text); err == nil && ipPort.Port() != 0 { // unlike a URL, it takes the zone of an IPv6 address unescaped
		return Address{HostPort: ipPort.String()}, nil
	}
	if !strings.Contains(text, "://") {
		text = "//" + text
	}
	u, err := url.Parse(text)
	if err != nil {
		return Address{}, errors.Unwrap(err)
	}
	schemePort, known := map[string]string{"": defaultPort, "http": "80", "https": "443"}[u.Scheme]
	port := cmp.Or(u.Port(), schemePort)
	switch n, err := strconv.ParseUint(port, 10, 16); {
	case !known:
		return Address{}, errors.New("the scheme is neither http nor https")
	case err != nil || n == 0:
		return Address{}, errors.New("the port is not 1 to 65535")
	case u.Host == "", strings.Contains(u.Hostname(), ":") && !strings.HasPrefix(u.Host, "["):
		return Address{}, errors.New("the host is missing or invalid")
	}
	path := u.EscapedPath() + "/"
	for _, own := range []string{"/api/v1/", "/console/"} { // the URL was copied from a script or a browser
		path, _, _ = strings.Cut(path, own)
	}
	return Address{HostPort: net.JoinHostPort(strings.ToLower(u.Hostname()), port), Scheme: u.Scheme, user: u.User, path: strings.TrimRight(path, "/")}, nil
}

// URL returns the address in the form that apiclient.Client takes.
func (a Address) URL() string {
	text := a.HostPort + a.path
	if a.user != nil {
		text = a.user.String() + "@" + text
	}
	if a.Scheme != "" {
		text = a.Scheme + "://" + text
	}
	return text
}

// HostPorts lists the servers for protocols other than HTTP.
func (list Addresses) HostPorts() []string {
	return list.texts(func(a Address) string { return a.HostPort })
}

func (list Addresses) texts(text func(Address) string) (texts []string) {
	for _, a := range list {
		texts = append(texts, text(a))
	}
	return texts
}

func (list Addresses) has(scheme string) bool {
	return slices.ContainsFunc(list, func(a Address) bool { return a.Scheme == scheme })
}

// contains reports whether the list has all other addresses, however they are written.
func (list Addresses) contains(others Addresses) bool {
	return !slices.ContainsFunc(others, func(other Address) bool {
		return !slices.ContainsFunc(list, func(a Address) bool { return a.HostPort == other.HostPort && a.path == other.path })
	})
}
