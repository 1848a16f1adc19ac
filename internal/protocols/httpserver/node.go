package httpserver

import (
	"context"
	"net"
	"net/http"

	"github.com/metaqio/metaq/internal/transport/remoting"
)

// nodeConn is a connection from another node of the cluster.
type nodeConn struct{ net.Conn }

// nodeKey marks the context of a nodeConn.
type nodeKey struct{}

// ServeNode is ServeConn for a stream whose other end has proved to be a node of the cluster.
func (d *Door) ServeNode(c net.Conn) { d.conns.put(nodeConn{c}) }

func markNodes(ctx context.Context, c net.Conn) context.Context {
	if node, ok := c.(nodeConn); ok {
		return context.WithValue(remoting.WithConn(ctx, node.Conn), nodeKey{}, true)
	}
	return remoting.WithConn(ctx, c)
}

// apartFromNodes keeps the requests of nodes from those of clients.
func (d *Door) apartFromNodes(clients http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Value(nodeKey{}) != nil {
			d.opts.Nodes(w, r)
			return
		}
		clients.ServeHTTP(w, r)
	})
}
