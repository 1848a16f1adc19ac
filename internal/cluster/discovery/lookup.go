package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Resolver is what a node needs of a [net.Resolver].
type Resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// Lookup returns the addresses that a name:port stands for, in order. SRV records come first: for a StatefulSet they contain names that
// outlive a pod, which its IP address does not.
func Lookup(ctx context.Context, r Resolver, address string) ([]string, error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	hosts, err := lookUpHosts(ctx, r, name)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, host := range hosts {
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	slices.Sort(addresses)
	return slices.Compact(addresses), nil
}

// lookUpHosts returns the hosts that a name stands for. A node keeps the one that leads to it for the life of its data folder, so IP addresses are used
// only after a clear answer that there are no SRV records.
func lookUpHosts(ctx context.Context, r Resolver, name string) ([]string, error) {
	ips, err := r.LookupHost(ctx, name) // first, or a name that appears between the two would seem to have no SRV records
	hosts, srvErr := srvTargets(ctx, r, name)
	if len(hosts) > 0 {
		return hosts, nil
	}
	if err != nil {
		return nil, err
	}
	v4 := slices.DeleteFunc(slices.Clone(ips), func(ip string) bool { return strings.Contains(ip, ":") })
	if resolvesLocally(ctx, name) {
		srvErr = nil
	} else if full, ok := r.(searchResolver); ok && srvErr == nil {
		hosts, srvErr = confirm(ctx, full, name, len(v4) == 0)
	}
	switch {
	case srvErr != nil:
		return nil, fmt.Errorf("DNS gives no clear answer, and is asked again. If this lasts, repair the DNS server or name each node in --join: %w", srvErr)
	case len(hosts) > 0:
		return hosts, nil
	case len(v4) > 0:
		return v4, nil // a node may have both kinds
	}
	return ips, nil
}

// searchResolver is a [Resolver] with a search list, such as [net.Resolver]. It reports only the error of the last name on that list, so its
// "no such host" may hide a failure for the name that exists.
type searchResolver interface {
	Resolver
	LookupCNAME(ctx context.Context, host string) (string, error)
	LookupIP(ctx context.Context, network, host string) ([]net.IP, error)
}

// confirm repeats the queries that found nothing with the fully qualified name, to which no search list applies.
func confirm(ctx context.Context, r searchResolver, name string, onlyIPv6 bool) (hosts []string, err error) {
	qualified, err := r.LookupCNAME(ctx, name)
	if err != nil {
		return nil, err
	}
	if hosts, err = srvTargets(ctx, r, qualified); len(hosts) > 0 || err != nil || !onlyIPv6 {
		return hosts, err
	}
	ips, err := r.LookupIP(ctx, "ip4", qualified)
	for _, ip := range ips {
		hosts = append(hosts, ip.String())
	}
	return hosts, unlessNotFound(err)
}

// srvTargets returns the hosts in the SRV records of a name. It is no error if the server says that there are none.
func srvTargets(ctx context.Context, r Resolver, name string) (hosts []string, err error) {
	_, records, err := r.LookupSRV(ctx, "", "", name)
	for _, record := range records {
		hosts = append(hosts, strings.TrimSuffix(record.Target, "."))
	}
	return hosts, unlessNotFound(err)
}

func unlessNotFound(err error) error {
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return nil
	}
	return err
}

// resolvesLocally reports whether a name is an IP address or in the hosts file. Such a name needs no working DNS server.
func resolvesLocally(ctx context.Context, name string) bool {
	offline := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }}
	_, err := offline.LookupHost(ctx, name)
	return err == nil
}
