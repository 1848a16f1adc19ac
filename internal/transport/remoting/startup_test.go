package remoting

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func requireReads(t *testing.T, c net.Conn, want string) {
	t.Helper()
	defer c.Close()
	got := make([]byte, len(want))
	_, err := io.ReadFull(c, got)
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}

func TestClientsWaitWhileProbesAndPeersAreServed(t *testing.T) {
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ln := NewStartupListener(plain.(*net.TCPListener))
	defer ln.Close()
	probes, peers := make(chan net.Conn, 1), make(chan net.Conn, 1)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var serving sync.WaitGroup
	serving.Go(func() {
		ln.Serve(ctx, StartupOptions{HTTP: func(c net.Conn) { probes <- c }, Peer: func(c net.Conn) { peers <- c }})
	})
	say := func(text string) net.Conn {
		c, err := net.Dial("tcp", ln.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		io.WriteString(c, text)
		return c
	}
	const frame = "\x00\x00\x00\x04"
	say(frame)
	silent := say("")
	say("GET /readyz")
	requireReads(t, wait(t, probes), "GET /readyz")
	say(PeerPreface)
	requireReads(t, wait(t, peers), PeerPreface)
	stop()
	serving.Wait()

	io.WriteString(silent, frame)
	say(frame)
	for range 3 {
		c, err := ln.Accept()
		require.NoError(t, err)
		requireReads(t, c, frame)
	}
}

func TestPeersGetInWhenClientsHaveAllConnections(t *testing.T) {
	peers := make(chan net.Conn, 1)
	ts := start(t, driverCases[0], Options{MaxConns: 1, Peer: func(c net.Conn) { peers <- c }})
	ts.dial()
	eventually(t, func() bool { return ts.srv.Stats().Listeners[0].Open == 1 }, "the client is accepted")

	client := ts.dial()
	client.Write(request(1, 1, nil))
	_, err := client.Read(make([]byte, 1))
	require.Error(t, err)
	require.EqualValues(t, 1, ts.srv.Stats().Listeners[0].Refused)

	io.WriteString(ts.dial(), PeerPreface)
	requireReads(t, wait(t, peers), PeerPreface)
	require.EqualValues(t, 1, ts.srv.open.Load())
}
