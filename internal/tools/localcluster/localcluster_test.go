package localcluster_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// TestMain lets the test binary play the server, which saves a build. The tests in test/cluster and test/ops run the real server.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "server" {
		m.Run()
	} else if err := serve(os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(args []string) error {
	flags := flag.NewFlagSet("server", flag.ContinueOnError)
	for _, name := range []string{"data", "nameserver-port", "vip-port", "grpc-port", "http-port"} {
		flags.String(name, "", "")
	}
	bind, port := flags.String("bind", "127.0.0.1", ""), flags.String("broker-port", "", "")
	readyFile, join, fault := flags.String("ready-file", "", ""), flags.String("join", "", ""), flags.String("fault", "", "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	listener, err := net.Listen("tcp", net.JoinHostPort(*bind, *port))
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "starting: join=%s inherited=%s given=%s.\n", *join, os.Getenv("METAQ_INHERITED"), os.Getenv("METAQ_GIVEN"))
	if *fault != "never-ready" {
		if _, err := daemon.WriteReady(*readyFile, map[string]string{"broker": listener.Addr().String()}); err != nil {
			return err
		}
	}
	<-terminated
	switch *fault {
	case "failed-stop":
		return errors.New("the stop has failed")
	case "endless-stop":
		<-terminated
	}
	return listener.Close()
}

func newCluster(t *testing.T, size int) localcluster.Cluster {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	c, err := localcluster.New(size, localcluster.Node{Program: []string{self}, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(c.Kill)
	return c
}

func startNode(t *testing.T, args ...string) *localcluster.Node {
	t.Helper()
	n := newCluster(t, 1)[0]
	require.NoError(t, n.Start(args...))
	require.NoError(t, n.AwaitReady(t.Context()))
	return n
}

func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func TestAKilledNodeRestartsAtItsAddress(t *testing.T) {
	c := newCluster(t, 3)
	require.NoError(t, c.Start(t.Context()))
	for _, n := range c {
		require.Equal(t, localcluster.Ready{PID: n.PID(), Addresses: map[string]string{"broker": n.Address}}, n.Ready)
		require.Contains(t, n.Log(), fmt.Sprintf("join=%s,%s,%s ", c[0].Address, c[1].Address, c[2].Address))
	}
	n := c[1]
	require.ErrorContains(t, n.Start(), "still runs")
	n.Kill()
	require.Error(t, n.CheckRunning())
	require.NoError(t, c[0].CheckRunning())

	require.NoError(t, n.Start())
	require.NoError(t, n.AwaitReady(t.Context()))
	require.Equal(t, localcluster.Ready{PID: n.PID(), Addresses: map[string]string{"broker": n.Address}}, n.Ready, "not the file of the killed process")
	require.Equal(t, 1, strings.Count(n.Log(), "starting"))
	whole, err := os.ReadFile(filepath.Join(n.Dir, "log"))
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(string(whole), "starting"))
}

func TestANodeGetsOnlyTheSettingsThatItIsGiven(t *testing.T) {
	t.Setenv("METAQ_INHERITED", "yes")
	n := newCluster(t, 1)[0]
	n.Env = []string{"METAQ_GIVEN=yes"}
	require.NoError(t, n.Start())
	require.NoError(t, n.AwaitLog(t.Context(), "starting"))
	require.Contains(t, n.Log(), "join= inherited= given=yes.")
}

func TestAFailedStartQuotesTheLogAndLeavesNoProcess(t *testing.T) {
	c := newCluster(t, 2)
	c[0].Args, c[1].Args = []string{"--fault=never-ready"}, []string{"--unknown"}
	require.ErrorContains(t, c.Start(t.Context()), "not defined: -unknown")
	require.Error(t, c[0].CheckRunning())
	require.ErrorContains(t, c[1].AwaitLog(t.Context(), "starting"), "exit status 1")
	code, err := c[1].Wait(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, code)
}

func TestWaitsEndWithTheirContext(t *testing.T) {
	n := newCluster(t, 1)[0]
	require.NoError(t, n.Start("--fault=never-ready"))
	require.ErrorIs(t, n.AwaitReady(canceled(t)), context.Canceled)
	require.ErrorIs(t, n.AwaitLog(canceled(t), "never written"), context.Canceled)
	_, err := n.Wait(canceled(t))
	require.ErrorIs(t, err, context.Canceled)
}

func TestStopReportsHowTheProcessEnded(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGTERM")
	}
	n := startNode(t)
	require.NoError(t, n.Stop(t.Context()))
	require.ErrorIs(t, n.Stop(t.Context()), os.ErrProcessDone)

	require.ErrorContains(t, startNode(t, "--fault=failed-stop").Stop(t.Context()), "the stop has failed")

	n = startNode(t, "--fault=endless-stop")
	require.ErrorIs(t, n.Stop(canceled(t)), context.Canceled)
	require.ErrorContains(t, n.CheckRunning(), "killed")
}

func TestInvalidNodesAreRefused(t *testing.T) {
	_, err := localcluster.New(0, localcluster.Node{})
	require.ErrorContains(t, err, "at least 1 node")
	require.ErrorContains(t, new(localcluster.Node).Start(), "no program")
	n := newCluster(t, 1)[0]
	n.Address = "127.0.0.1"
	require.ErrorContains(t, n.Start(), "missing port")
	n.Address, n.Program = "", []string{filepath.Join(n.Dir, "absent")}
	require.ErrorContains(t, n.Start(), "absent")
}
