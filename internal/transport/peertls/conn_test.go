package peertls

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// connect runs a handshake over TCP, and returns the dialer's and the acceptor's connection and error.
func connect(t *testing.T, dialer, acceptor *Identity) (conns [2]*Conn, errs [2]error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	a, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	b, err := ln.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { a.Close(); b.Close() })
	done := make(chan struct{})
	go func() {
		defer close(done)
		conns[1], errs[1] = acceptor.Server(b)
	}()
	conns[0], errs[0] = dialer.Client(a)
	<-done
	return conns, errs
}

func TestBothSidesNeedTheSecret(t *testing.T) {
	_, errs := connect(t, NewIdentity("secret"), NewIdentity("secret"))
	require.Equal(t, [2]error{}, errs)
	_, errs = connect(t, NewIdentity("secret"), NewIdentity("other"))
	require.ErrorIs(t, errs[0], errOtherKey)

	trusting := NewIdentity("other")
	config, err := trusting.config()
	require.NoError(t, err)
	config.VerifyConnection = nil
	_, errs = connect(t, trusting, NewIdentity("secret"))
	require.ErrorIs(t, errs[1], errOtherKey)
}

func TestOfferedAndWrittenBytesArriveOnceAndInOrder(t *testing.T) {
	id := NewIdentity("secret")
	conns, errs := connect(t, id, id)
	require.Equal(t, [2]error{}, errs)
	from, to := conns[0], conns[1]
	to.SetReadDeadline(time.Now())
	_, err := to.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	to.SetReadDeadline(time.Time{})

	var sent bytes.Buffer
	piece := make([]byte, 50_001)
	for offer := from.Offerer(); offer != nil; sent.Write(piece) { // until the socket is full
		rand.Read(piece)
		if offer(piece) == 0 {
			require.Zero(t, offer(piece))
			break
		}
	}
	rest := append(piece, bytes.Repeat([]byte("more"), writeStep)...)
	sent.Write(rest)
	written := make(chan error, 2)
	go func() {
		_, err := from.Write(rest)
		written <- err
		written <- from.CloseWrite()
	}()
	got, err := io.ReadAll(to)
	require.NoError(t, err)
	require.NoError(t, <-written)
	require.NoError(t, <-written)
	require.True(t, bytes.Equal(sent.Bytes(), got))

	_, err = to.Write([]byte("answer"))
	require.NoError(t, err)
	n, err := from.Read(got)
	require.NoError(t, err)
	require.Equal(t, "answer", string(got[:n]))
}
