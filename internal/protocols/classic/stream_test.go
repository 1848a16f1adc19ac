package classic

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// These tests speak the protocol between nodes with their own code, so they fail if package proxy changes it.

// greeting is the start of a stream, without the fields for sends in doubt and marks.
type greeting struct {
	Term     uint64           `json:"term"`
	Remote   netip.AddrPort   `json:"remote"`
	Local    netip.AddrPort   `json:"local"`
	Identity *broker.Identity `json:"identity,omitempty"`
}

// greet writes a greeting, and requires the leader's answer that frames may follow.
func greet(t *testing.T, conn net.Conn, greeting any) {
	t.Helper()
	b, err := json.Marshal(greeting)
	require.NoError(t, err)
	_, err = conn.Write(b)
	require.NoError(t, err)
	_, err = io.ReadFull(conn, b[:1])
	require.NoError(t, err)
	require.EqualValues(t, 1, b[0])
}

// readCommand reads one frame of a stream.
func readCommand(t *testing.T, in io.Reader) *protocol.Command {
	t.Helper()
	frame := make([]byte, 4)
	_, err := io.ReadFull(in, frame)
	require.NoError(t, err)
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err = io.ReadFull(in, frame[4:])
	require.NoError(t, err)
	c := new(protocol.Command)
	require.NoError(t, c.Decode(frame))
	return c
}
