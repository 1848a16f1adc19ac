package localcluster

import (
	"context"
	"io"
	"net"
	"sync"
)

// Relay passes the connections of a listener on to the first node that serves, so that one address outlives any node. to is a key of
// [Ready.Addresses]. Relay closes the listener and its connections when ctx ends, and then returns.
func (c Cluster) Relay(ctx context.Context, listener net.Listener, to string) {
	var connections sync.WaitGroup
	defer connections.Wait()
	context.AfterFunc(ctx, func() { listener.Close() })
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		connections.Go(func() {
			defer client.Close()
			if node := c.dial(ctx, to); node != nil {
				splice(ctx, client, node)
			}
		})
	}
}

// dial returns nil if no node serves. A node that is starting has no ready file.
func (c Cluster) dial(ctx context.Context, listener string) net.Conn {
	for _, n := range c {
		ready, err := ReadReady(n.ReadyFile())
		if err != nil {
			continue
		}
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", ready.Addresses[listener]); err == nil {
			return conn
		}
	}
	return nil
}

// splice copies in both directions until the node has ended the connection, or ctx ends.
func splice(ctx context.Context, client, node net.Conn) {
	end := func() {
		client.Close()
		node.Close()
	}
	defer context.AfterFunc(ctx, end)()
	var requests sync.WaitGroup
	defer requests.Wait()
	defer end()
	requests.Go(func() {
		_, _ = io.Copy(node, client) // an error ends the requests as their end does
		if tcp, ok := node.(*net.TCPConn); ok {
			_ = tcp.CloseWrite() // the node may be dead
		}
	})
	_, _ = io.Copy(client, node) // the client learns of an error by the end of its connection
}
