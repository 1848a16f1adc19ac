//go:build deploy

package deploy

import (
	"flag"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestInstalledProgram runs the command that follows the test's flags: a program, or an emulator and a program.
func TestInstalledProgram(t *testing.T) {
	require.NotEmpty(t, flag.Args())
	folder := t.TempDir()
	metaq := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), flag.Arg(0), slices.Concat(flag.Args()[1:], args)...)
		cmd.Dir = folder
		return cmd
	}
	start := func() *exec.Cmd {
		server := metaq("server", "--kafka-port", "9092", "--amqp-port", "5672", "--stomp-port", "61613")
		server.Stderr = t.Output()
		require.NoError(t, server.Start())
		t.Cleanup(func() { server.Wait() })
		require.Eventually(t, func() bool { return metaq("health").Run() == nil }, patience, poll)
		return server
	}
	server := start()
	requireEveryProtocol(t)
	require.NoError(t, server.Process.Kill())
	require.Error(t, server.Wait())

	server = start()
	requireKeptMessage(t)
	require.NoError(t, server.Process.Signal(syscall.SIGTERM))
	require.NoError(t, server.Wait())
}

// TestInstalledService needs a new server, which the script debian has started.
func TestInstalledService(t *testing.T) { requireEveryProtocol(t) }
