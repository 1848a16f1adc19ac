package localcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Bridge is the name of the interface that connects the hosts of a [Network] with each other and with this process.
const Bridge = "hub"

// The addresses of a network are from the range that is reserved for documentation.
const (
	subnet       = "192.0.2."
	bridgeNumber = 100 // hosts have the numbers below
	brokerPort   = "10911"
)

// A Verdict is an nftables statement for the packets of a cut link.
type Verdict string

const (
	// Drop loses all packets.
	Drop Verdict = "drop"
	// Reset resets the connections to a host's Address.
	Reset Verdict = "tcp dport " + brokerPort + " reject with tcp reset"
)

// A Network is a bridge with hosts. It needs Linux, iproute2, nftables and nsenter.
type Network struct{ hosts []*Host }

// A Host is a network namespace with its own firewall rules. To run a node there, use the host's Address and a Program from
// [Host.WrapCommand].
type Host struct {
	IP      string
	Address string // for a node's broker
	Link    string // the host's interface on the bridge

	namespaceOwner *Process // keeps the namespace while the node is down
}

// NewNetwork creates the bridge. It refuses unless this process runs in a new network namespace, so the machine's network is never changed.
func NewNetwork() (*Network, error) {
	if _, err := namespaceAttributes(); err != nil {
		return nil, fmt.Errorf("create a network: %w", err)
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("create a network: %w", err)
	}
	if len(addresses) > 0 {
		return nil, errors.New("create a network: this process does not run in a new network namespace")
	}
	err = run(
		[]string{"ip", "link", "set", "lo", "up"},
		[]string{"ip", "link", "add", "name", Bridge, "up", "type", "bridge"},
		[]string{"ip", "address", "add", fmt.Sprint(subnet, bridgeNumber, "/24"), "dev", Bridge},
	)
	if err != nil {
		return nil, fmt.Errorf("create a network: %w", err)
	}
	return &Network{}, nil
}

// AddHost creates a host and connects it to the bridge.
func (nw *Network) AddHost() (_ *Host, err error) {
	number := len(nw.hosts) + 1
	if number == bridgeNumber {
		return nil, fmt.Errorf("add a host: a network has at most %d", len(nw.hosts))
	}
	namespaceOwner := Command(context.Background(), "sleep", "infinity")
	if namespaceOwner.SysProcAttr, err = namespaceAttributes(); err != nil {
		return nil, fmt.Errorf("add a host: %w", err)
	}
	h := &Host{IP: fmt.Sprint(subnet, number), Link: fmt.Sprint("host", number)}
	h.Address = net.JoinHostPort(h.IP, brokerPort)
	if h.namespaceOwner, err = StartProcess(namespaceOwner, os.DevNull); err != nil {
		return nil, fmt.Errorf("add a host: %w", err)
	}
	err = run(
		[]string{"ip", "link", "add", "name", h.Link, "up", "master", Bridge, "type", "veth", "peer", "name", "eth0", "netns", strconv.Itoa(h.namespaceOwner.PID())},
		h.WrapCommand("ip", "address", "add", h.IP+"/24", "dev", "eth0"),
		h.WrapCommand("ip", "link", "set", "eth0", "up"),
		h.WrapCommand("ip", "link", "set", "lo", "up"),
		h.WrapCommand("nft", "add table ip faults"),
		h.WrapCommand("nft", "add chain ip faults input { type filter hook input priority 0; }"),
		h.WrapCommand("nft", "add chain ip faults output { type filter hook output priority 0; }"),
	)
	if err != nil {
		h.namespaceOwner.Kill()
		return nil, fmt.Errorf("add a host: %w", err)
	}
	nw.hosts = append(nw.hosts, h)
	return h, nil
}

// Heal restores all links.
func (nw *Network) Heal() error {
	for _, h := range nw.hosts {
		if err := run(h.WrapCommand("nft", "flush table ip faults")); err != nil {
			return err
		}
	}
	return nil
}

// Close releases the hosts. The kernel removes each when its last process ends.
func (nw *Network) Close() {
	for _, h := range nw.hosts {
		h.namespaceOwner.Kill()
	}
}

// WrapCommand returns a command line that runs the given one on the host.
func (h *Host) WrapCommand(line ...string) []string {
	return slices.Concat([]string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", h.namespaceOwner.PID())}, line)
}

// Cut cuts the link to another host in both directions. The verdict applies where the packets arrive.
func (h *Host) Cut(other *Host, verdict Verdict) error {
	const rule = "input ip saddr %s %s"
	return errors.Join(h.AddRules(fmt.Sprintf(rule, other.IP, verdict)), other.AddRules(fmt.Sprintf(rule, h.IP, verdict)))
}

// CutAll drops all packets from and to the host, also those of clients.
func (h *Host) CutAll() error { return h.AddRules("input drop", "output drop") }

// AddRules adds nftables rules in one step, for faults that Cut cannot express. A rule begins with its chain, "input" or "output".
func (h *Host) AddRules(rules ...string) error {
	var script strings.Builder
	for _, rule := range rules {
		fmt.Fprintf(&script, "add rule ip faults %s;", rule)
	}
	return run(h.WrapCommand("nft", script.String()))
}

// run runs command lines until one fails.
func run(lines ...[]string) error {
	for _, line := range lines {
		if out, err := Command(context.Background(), line[0], line[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("run %q: %w: %s", line, err, out)
		}
	}
	return nil
}
