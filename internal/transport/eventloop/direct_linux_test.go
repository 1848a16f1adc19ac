//go:build !portable && !race

package eventloop

import (
	"bytes"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func directPair(t *testing.T) (ours net.Conn, theirs *net.TCPConn) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	theirs, err = ln.AcceptTCP()
	require.NoError(t, err)
	t.Cleanup(func() { c.Close(); theirs.Close() })
	return Direct(c), theirs
}

func TestADirectConnectionCarriesMoreThanItsBuffers(t *testing.T) {
	ours, theirs := directPair(t)
	sent, written := bytes.Repeat([]byte("0123456789"), 2<<20), make(chan error, 2)
	go func() { _, err := ours.Write(sent); written <- err }()
	go func() { _, err := io.CopyN(theirs, theirs, int64(len(sent))); theirs.Close(); written <- err }()
	got, err := io.ReadAll(ours)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
	require.NoError(t, <-written)
	require.NoError(t, <-written)
}

func TestADirectConnectionFailsAsAnOrdinaryOne(t *testing.T) {
	ours, theirs := directPair(t)
	require.NoError(t, ours.SetDeadline(time.Now().Add(10*time.Millisecond)))
	_, err := ours.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	_, err = ours.Write(make([]byte, 1))
	for err == nil {
		_, err = ours.Write(make([]byte, 1<<20))
	}
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	require.NoError(t, ours.SetDeadline(time.Time{}))
	require.NoError(t, theirs.SetLinger(0))
	require.NoError(t, theirs.Close())
	_, err = ours.Read(make([]byte, 1))
	require.ErrorContains(t, err, "connection reset")
	_, err = ours.Write(make([]byte, 1))
	require.ErrorContains(t, err, "broken pipe")
	require.NoError(t, ours.Close())
	_, err = ours.Read(make([]byte, 1))
	require.ErrorIs(t, err, net.ErrClosed)

	pipe, _ := net.Pipe()
	require.Same(t, pipe, Direct(pipe))
}
