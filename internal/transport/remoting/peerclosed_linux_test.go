//go:build !portable

package remoting

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAClosedPeerIsSeenBehindUnreadData(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	near, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	far, err := ln.Accept()
	require.NoError(t, err)
	defer far.Close()
	ctx := WithConn(t.Context(), &Adopted{Conn: &replayConn{Conn: far}})

	_, err = near.Write([]byte("request"))
	require.NoError(t, err)
	require.False(t, PeerClosed(ctx))
	require.NoError(t, near.Close())
	require.Eventually(t, func() bool { return PeerClosed(ctx) }, time.Minute, time.Millisecond)
	require.False(t, PeerClosed(t.Context()), "a request without a connection")
}
