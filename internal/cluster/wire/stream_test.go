package wire

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/handshake"
)

func TestANodeThatEnforcesTLSTellsOthersWhy(t *testing.T) {
	enforcing := handshake.NewCredentials("secret", handshake.TLSEnforcing)
	a, b := net.Pipe()
	served := make(chan error)
	go func() { served <- Serve(b, enforcing, nil) }()
	c, err := handshake.Greet(a, handshake.NewCredentials("secret", handshake.TLSDisabled))
	require.NoError(t, err)
	var verdict string
	require.NoError(t, Exchange(c, Hello{Purpose: PurposeCall}, &verdict))
	require.Equal(t, handshake.ErrPlainText.Error(), verdict)
	require.ErrorIs(t, <-served, handshake.ErrPlainText)
}
