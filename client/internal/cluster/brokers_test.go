package cluster

import (
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestABrokerThatReturnsToAConnectionGetsAHeartbeatFirst(t *testing.T) {
	links := NewLinks(Options{Log: slog.New(slog.DiscardHandler), ClientOptions: remoting.ClientOptions{Timeout: time.Minute}})
	defer links.Close()
	links.GroupsChanged()
	b := &Broker{links: links}
	linkAt := func(addr string) *Link {
		b.moved(addr)
		k, err := b.Link(t.Context())
		require.NoError(t, err)
		return k
	}
	listen := func() string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { ln.Close() })
		return ln.Addr().String()
	}

	first := linkAt(listen())
	first.greeted.Store(links.state.Load())
	require.True(t, links.Greeted(linkAt(first.Addr)))
	linkAt(listen())
	require.Same(t, first, linkAt(first.Addr))
	require.False(t, links.Greeted(first))
}
