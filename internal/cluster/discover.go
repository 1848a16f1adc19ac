package cluster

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

// discovers says that Options.Join is one name for all nodes.
func (n *Node) discovers() bool { return len(n.opts.Join) == 1 }

// named are the addresses that Options.Join stands for, in order.
func (n *Node) named() []string { return *n.join.Load() }

// discover looks the nodes up, and says why they are not enough to found a cluster. SRV records come first: for a StatefulSet they hold names
// that outlive a pod, which its IP address does not.
func (n *Node) discover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	name, port, err := net.SplitHostPort(n.opts.Join[0])
	if err != nil {
		return err
	}
	hosts, err := n.lookUp(ctx, name)
	if err != nil {
		return err
	}
	var addresses []string
	for _, host := range hosts {
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	n.join.Store(&addresses)
	if len(addresses) < n.opts.Nodes {
		return fmt.Errorf("it stands for %d nodes, and a new cluster waits for %d (join-nodes): publish also those that are not ready", len(addresses), n.opts.Nodes)
	}
	return nil
}

func (n *Node) lookUp(ctx context.Context, name string) (hosts []string, err error) {
	ips, err := n.opts.Resolver.LookupHost(ctx, name) // first, or a name that appears between the two would seem to have no SRV records
	_, records, noRecords := n.opts.Resolver.LookupSRV(ctx, "", "", name)
	for _, r := range records {
		hosts = append(hosts, strings.TrimSuffix(r.Target, "."))
	}
	if len(hosts) > 0 {
		return hosts, nil
	}
	if e, ok := errors.AsType[*net.DNSError](noRecords); ok && e.IsTimeout {
		return nil, noRecords
	}
	if v4 := slices.DeleteFunc(slices.Clone(ips), func(ip string) bool { return strings.Contains(ip, ":") }); len(v4) > 0 {
		return v4, nil // a node may have both kinds
	}
	return ips, err
}
