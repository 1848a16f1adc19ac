// Package cluster_test runs clusters of real processes on loopback. The tests assert safety and eventual progress; durations are only logged.
// The binary is built once, or taken from METAQ_BIN.
package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster"
)

// limit is how long anything may take on a slow machine; nothing waits for it to pass.
const limit = 2 * time.Minute

var (
	binary = os.Getenv("METAQ_BIN")
	secret = cluster.NewSecret()
)

func TestMain(m *testing.M) {
	if binary == "" {
		dir, err := os.MkdirTemp("", "metaq-cluster-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		binary = filepath.Join(dir, "metaq")
		build := exec.Command("go", "build", "-o", binary, "github.com/metaqio/metaq/cmd/metaq")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			panic(fmt.Sprintf("build the program: %v\n%s", err, out))
		}
	}
	m.Run()
}

// eventually calls f until it succeeds.
func eventually(t *testing.T, f func() error) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for begun := time.Now(); ; <-tick.C {
		if err := f(); err == nil || time.Since(begun) > limit {
			require.NoError(t, err)
			return
		}
	}
}

func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "METAQ_") }), "METAQ_CLUSTER_SECRET="+secret)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// node is a data folder at an address, and the process that runs there.
type node struct {
	t       *testing.T
	address string
	dir     string
	cmd     *exec.Cmd
	ended   chan struct{}
	logFrom int // where the log of this process begins
}

// newNode takes a loopback address of its own, so that nobody gets its port while it is down.
func newNode(t *testing.T) *node {
	t.Helper()
	ln, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+rand.N(250), rand.N(250), 1+rand.N(250)))
	require.NoError(t, err)
	defer ln.Close()
	n := &node{t: t, address: ln.Addr().String(), dir: t.TempDir()}
	t.Cleanup(func() {
		if n.cmd != nil {
			n.kill()
		}
		n.logFrom = 0
		if t.Failed() {
			t.Logf("%s said:\n%s", n.address, n.said())
		}
		require.NotContains(t, n.said(), secret)
	})
	return n
}

func (n *node) path(name string) string { return filepath.Join(n.dir, name) }

func (n *node) start(more ...string) {
	n.t.Helper()
	n.logFrom += len(n.said())
	log, err := os.OpenFile(n.path("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(n.t, err)
	defer log.Close()
	host, port, _ := net.SplitHostPort(n.address)
	cmd, ended := command(n.t.Context(), binary, append([]string{
		"server", "--data", n.path("data"), "--bind", host, "--broker-port", port, "--nameserver-port=-1", "--vip-port=-1", "--grpc-port=-1", "--http-port=-1",
		"--set=segment-bytes=16MiB", "--set=retention-time=3650d", "--set=disk-max-use=100", "--set=disk-stop-use=100",
	}, more...)...), make(chan struct{})
	cmd.Stderr = log
	require.NoError(n.t, cmd.Start())
	go func() { cmd.Wait(); close(ended) }()
	n.cmd, n.ended = cmd, ended
}

func (n *node) said() string {
	b, _ := os.ReadFile(n.path("log")) // there is none before the first start
	return string(b[n.logFrom:])
}

func (n *node) awaitLog(text string) {
	n.t.Helper()
	eventually(n.t, func() error {
		select {
		case <-n.ended:
			require.Contains(n.t, n.said(), text)
		default:
		}
		if !strings.Contains(n.said(), text) {
			return fmt.Errorf("%s does not say %q", n.address, text)
		}
		return nil
	})
}

func (n *node) awaitReady() { n.awaitLog(`"msg":"ready"`) }

func (n *node) requireExit(code int, saying string) {
	n.t.Helper()
	select {
	case <-n.ended:
	case <-time.After(limit):
		n.t.Fatalf("%s does not end", n.address)
	}
	require.Equal(n.t, code, n.cmd.ProcessState.ExitCode())
	require.Contains(n.t, n.said(), saying)
}

func (n *node) signal(s syscall.Signal) { require.NoError(n.t, n.cmd.Process.Signal(s)) }

func (n *node) stop() {
	n.t.Helper()
	n.signal(syscall.SIGTERM)
	n.requireExit(0, "")
}

func (n *node) kill() {
	n.cmd.Process.Kill()
	<-n.ended
}

// ask runs a command against the node.
func (n *node) ask(args ...string) (string, error) {
	out, err := command(n.t.Context(), binary, append(args, "--server", n.address)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

// awaitAnswer repeats a command until it says something: an election may come between at any time.
func (n *node) awaitAnswer(text string, args ...string) {
	n.t.Helper()
	eventually(n.t, func() error {
		if out, _ := n.ask(args...); !strings.Contains(out, text) {
			return fmt.Errorf("%v does not say %q, but: %s", args, text, out)
		}
		return nil
	})
}

// lead makes the node the leader.
func (n *node) lead() {
	n.t.Helper()
	n.awaitAnswer("leads already", "cluster", "move-leader", n.address)
}

// group is the nodes of a cluster.
type group []*node

func newGroup(t *testing.T) group { return group{newNode(t), newNode(t), newNode(t)} }

func (g group) addresses() string {
	var list []string
	for _, n := range g {
		list = append(list, n.address)
	}
	return strings.Join(list, ";")
}

func (g group) join() string { return "--join=" + strings.ReplaceAll(g.addresses(), ";", ",") }

func (g group) without(n *node) group {
	return slices.DeleteFunc(slices.Clone(g), func(o *node) bool { return o == n })
}

// start starts all nodes, and returns the leader.
func (g group) start(more ...string) *node {
	for _, n := range g {
		n.start(append(more, g.join())...)
	}
	return g.awaitWhole()
}

// awaitWhole waits until exactly these nodes vote and are ready, and returns the leader.
func (g group) awaitWhole() (leader *node) {
	t := g[0].t
	t.Helper()
	for _, n := range g {
		n.awaitReady()
	}
	eventually(t, func() error {
		s, err := cluster.Operator{Address: g[0].address, Secret: secret}.Status(t.Context())
		i := slices.IndexFunc(g, func(n *node) bool { return n.address == s.Leader })
		if i < 0 || len(s.Nodes) != len(g) || !strings.HasPrefix(s.Summary, fmt.Sprintf("%d of %[1]d", len(g))) {
			return errors.Join(err, fmt.Errorf("the cluster is not whole: %+v", s))
		}
		leader = g[i]
		return nil
	})
	return leader
}
