package server

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/httpserver"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/monitoring"
)

// startup serves the ports from the moment they are bound until the server is open: recovery, forming a cluster and copying a shard may take hours.
type startup struct {
	node atomic.Pointer[cluster.Node] // nil for a single server, and until the data folder is read
}

// why says what the server waits for.
func (s *startup) why() error {
	if node := s.node.Load(); node != nil {
		if reason := node.WaitReason(); reason != "" {
			return errors.New("the node is starting: " + reason)
		}
	}
	return errors.New("the server is starting: it opens its data")
}

func (s *startup) acceptPeer(c net.Conn) {
	if node := s.node.Load(); node != nil {
		node.Accept(c)
	} else {
		c.Close()
	}
}

// serveStartup answers probes and other nodes until stop is called.
func (n *Server) serveStartup() (stop func()) {
	metrics := monitoring.New(monitoring.Options{Version: n.opts.Version, Started: n.started, Ready: n.startup.why})
	conns := frontend.NewListener(httpserver.Protocol, frontend.Options{RequireTLS: n.requiresTLS()})
	httpServer := httpserver.NewStartup(httpserver.Options{Listener: conns, Metrics: metrics, Ready: n.startup.why})
	var accepting, answering sync.WaitGroup
	ports, closePorts := context.WithCancel(context.Background())
	requests, stopHTTP := context.WithCancel(context.Background())
	answering.Go(func() { _ = httpServer.Run(requests) }) // its listener fails only when it is closed
	for i, l := range n.listeners {
		plain, ok := l.Listener.(remoting.DeadlineListener)
		if !ok {
			continue
		}
		ln, o := remoting.NewStartupListener(plain), remoting.StartupOptions{HTTP: httpServer.ServeConn}
		if len(n.opts.Settings.Join) > 0 {
			o.Peer, o.RefuseClients = n.startup.acceptPeer, l.Name == daemon.ListenerBroker || daemon.DedicatedProtocol(l.Name) != ""
		}
		n.listeners[i].Listener = ln
		accepting.Go(func() { ln.Serve(ports, o) })
	}
	return sync.OnceFunc(func() {
		closePorts()
		accepting.Wait()
		stopHTTP()
		answering.Wait()
	})
}
