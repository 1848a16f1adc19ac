package main

import (
	"net"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/server"
)

// startForever starts a node whose only peer is no node, and returns its broker's address.
func startForever(t *testing.T, tlsMode string) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	peer := httptest.NewServer(nil)
	s, err := server.Settings(map[string]string{"data": t.TempDir(), "join": ln.Addr().String() + "," + peer.Listener.Addr().String(), "tls-mode": tlsMode})
	require.NoError(t, err)
	ended := make(chan error)
	go func() { ended <- server.Run(t.Context(), server.Options{Settings: s, Listener: ln}) }()
	t.Cleanup(func() { require.NoError(t, <-ended); peer.Close() })
	return ln.Addr().String()
}

func TestCommandsNameAStartingNodeAndTryTheNext(t *testing.T) {
	working := startLive(t)
	for mode, flags := range map[string]string{"permissive": "", "enforcing": " --tls-insecure"} {
		starting := &live{t: t, server: startForever(t, mode)}
		both := &live{t: t, server: starting.server + "," + working.server}
		for _, line := range []string{"import rocketmq status", "topic list", "topic create " + mode, "cluster status", "alarm rule set lag --above 5"} {
			starting.says(exitFailed, "is starting", line+flags)
			both.says(exitDone, "", line+flags)
		}
	}
}
