package cluster

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/transport/peertls"
)

func TestANodeThatEnforcesTLSTellsOthersWhy(t *testing.T) {
	n := New(Options{Secret: "secret", TLS: handshake.TLSEnforcing})
	a, b := net.Pipe()
	served := make(chan error)
	go func() { served <- n.serve(b) }()
	c, err := handshake.Greet(a, handshake.NewCredentials("secret", handshake.TLSDisabled))
	require.NoError(t, err)
	var verdict string
	require.NoError(t, exchange(c, hello{Purpose: purposeCall}, &verdict))
	require.Equal(t, handshake.ErrPlainText.Error(), verdict)
	require.ErrorIs(t, <-served, handshake.ErrPlainText)
}

// encryptPair runs TLS on both ends of a connection.
func encryptPair(t *testing.T, a, b net.Conn) (net.Conn, net.Conn) {
	id, accepted := peertls.NewIdentity("secret"), make(chan net.Conn)
	go func() {
		c, _ := id.Server(b) // the client fails too
		accepted <- c
	}()
	c, err := id.Client(a)
	require.NoError(t, err)
	return c, <-accepted
}
