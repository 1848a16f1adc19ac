package remoting

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// resetConn is what net.FileConn makes of a socket that its peer has reset.
type resetConn struct{ net.Conn }

func (resetConn) RemoteAddr() net.Addr { return nil }

func TestAConnectionThatWasResetHasAnAddressToLog(t *testing.T) {
	require.Equal(t, ":0", (&replayConn{Conn: resetConn{}}).RemoteAddr().String())
}
