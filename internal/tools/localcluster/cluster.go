package localcluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Cluster is a single server, or several nodes that join each other.
type Cluster []*Node

// New returns size copies of a node, not yet started. Each gets a folder below template.Dir and, unless it is alone, an address.
func New(size int, template Node) (Cluster, error) {
	if size < 1 {
		return nil, fmt.Errorf("a cluster needs at least 1 node, not %d", size)
	}
	c := make(Cluster, size)
	for i := range c {
		n := template
		n.Dir = filepath.Join(template.Dir, fmt.Sprint("node-", i+1))
		if err := os.MkdirAll(n.Dir, 0o700); err != nil {
			return nil, err
		}
		c[i] = &n
	}
	if size == 1 {
		return c, nil
	}
	addresses, err := FreeAddresses(size)
	if err != nil {
		return nil, err
	}
	for i, n := range c {
		n.Address, n.Args = addresses[i], slices.Concat([]string{"--join", strings.Join(addresses, ",")}, n.Args)
	}
	return c, nil
}

// FreeAddresses returns distinct loopback addresses on which nothing listens. On Linux each has an IP address of its own, so that no outgoing
// connection takes the port while its node is down.
func FreeAddresses(count int) (addresses []string, err error) {
	for range count {
		listener, err := net.Listen("tcp", net.JoinHostPort(loopbackIP(), "0"))
		if err != nil {
			return nil, fmt.Errorf("find a free address: %w", err)
		}
		defer listener.Close() // only at the end, so that no port is given twice
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}

// Start starts all nodes and waits until they are ready. After an error, no node runs.
func (c Cluster) Start(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			c.Kill()
		}
	}()
	for _, n := range c {
		if err := n.Start(); err != nil {
			return err
		}
	}
	// A node that has ended can keep the others from becoming ready, so all are awaited at once.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	for _, n := range c {
		go func() { results <- n.AwaitReady(ctx) }()
	}
	for range c {
		if result := <-results; result != nil && err == nil {
			err = result
			cancel()
		}
	}
	return err
}

// Kill kills the nodes that run.
func (c Cluster) Kill() {
	for _, n := range c {
		if n.Process != nil {
			n.Kill()
		}
	}
}
