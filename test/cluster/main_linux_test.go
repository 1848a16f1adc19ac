// Package cluster_test runs clusters of real processes on loopback. The tests assert safety and eventual progress; durations are only logged.
// The binary is built once, or taken from METAQ_BIN. METAQ_FAILOVERS asks for the long run: see CONTRIBUTING.md.
package cluster_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

// limit is how long anything may take on a slow machine; nothing waits for it to pass.
const limit = 2 * time.Minute

// lastLines is how much of a node's log a failed test shows; more would bury the failure.
const lastLines = 30

var (
	binary = os.Getenv("METAQ_BIN")
	secret = handshake.NewSecret()
	long   = os.Getenv("METAQ_FAILOVERS") != ""
)

func TestMain(m *testing.M) {
	os.Setenv("METAQ_LOGIN_FILE", os.DevNull) // not the logins of whoever runs the tests
	if binary == "" {
		dir, err := os.MkdirTemp("", "metaq-cluster-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		binary = filepath.Join(dir, "metaq")
		if err := build(binary, "first"); err != nil {
			panic(err)
		}
	}
	flag.Set("test.parallel", strconv.Itoa(min(3*runtime.GOMAXPROCS(0), 12))) // the tests mostly wait; the command line is read later
	m.Run()
}

func build(path, version string) error {
	cmd := exec.Command("go", "build", "-ldflags=-s -w -X main.version="+version, "-o", path, "github.com/metaqio/metaq/cmd/metaq")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the program: %w\n%s", err, out)
	}
	return nil
}

// missing leaves a test out that this machine cannot run; where all have to run (METAQ_TEST_SKIP=no) it fails.
func missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("METAQ_TEST_SKIP") == "no" {
		t.Fatal("missing, and METAQ_TEST_SKIP=no: " + what)
	}
	t.Skip("missing: " + what)
}

// withShards runs a test with one shard and with three, side by side.
func withShards(t *testing.T, test func(t *testing.T, shards int)) {
	t.Parallel()
	for _, shards := range []int{3, 1} {
		t.Run(fmt.Sprint("shards=", shards), func(t *testing.T) {
			t.Parallel()
			test(t, shards)
		})
	}
}

// eventually calls f until it succeeds.
func eventually(t testing.TB, f func() error) {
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
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "METAQ_") }), "METAQ_CLUSTER_SECRET="+secret,
		"METAQ_LOGIN_FILE="+os.DevNull)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// node is a data folder at an address, and the process that runs there.
type node struct {
	t       testing.TB
	address string
	dir     string
	program []string // the command line before its arguments
	cmd     *exec.Cmd
	ended   chan struct{}
	logFrom int // where the log of this process begins
}

// newNode takes a loopback address of its own, so that nobody gets its port while it is down.
func newNode(t testing.TB) *node {
	t.Helper()
	ln, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+rand.N(250), rand.N(250), 1+rand.N(250)))
	require.NoError(t, err)
	defer ln.Close()
	n := &node{t: t, address: ln.Addr().String(), dir: t.TempDir(), program: []string{binary}}
	t.Cleanup(func() {
		if n.cmd != nil {
			n.kill()
		}
		n.logFrom = 0
		if t.Failed() {
			lines := strings.SplitAfter(n.said(), "\n")
			t.Logf("%s said last:\n%s", n.address, strings.Join(lines[max(len(lines)-lastLines, 0):], ""))
		}
		require.NotContains(t, n.said(), secret)
	})
	return n
}

func (n *node) host() string {
	host, _, _ := net.SplitHostPort(n.address)
	return host
}

func (n *node) path(name string) string { return filepath.Join(n.dir, name) }

func (n *node) start(more ...string) {
	n.t.Helper()
	n.logFrom += len(n.said())
	log, err := os.OpenFile(n.path("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(n.t, err)
	defer log.Close()
	host, port, _ := net.SplitHostPort(n.address)
	cmd, ended := command(n.t.Context(), n.program[0], slices.Concat(n.program[1:], []string{
		"server", "--data", n.path("data"), "--bind", host, "--broker-port", port, "--nameserver-port=-1", "--vip-port=-1", "--grpc-port=-1", "--http-port=-1",
		"--set=segment-bytes=16MiB", "--set=retention-time=3650d", "--set=disk-max-use=100", "--set=disk-stop-use=100",
	}, more)...), make(chan struct{})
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

// awaitStatus waits until the node sees its cluster in a certain state.
func (n *node) awaitStatus(state string, is func(health.Status) bool) (s health.Status) {
	n.t.Helper()
	eventually(n.t, func() (err error) {
		if s, err = (operator.Client{Address: n.address, Secret: secret}).Status(n.t.Context()); err == nil && !is(s) {
			err = fmt.Errorf("the cluster is not %s: %+v", state, s)
		}
		return err
	})
	return s
}

// awaitLeaders waits until each shard has a leader.
func (n *node) awaitLeaders() []health.ShardStatus {
	n.t.Helper()
	return n.awaitStatus("led", func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool { return s.Leader == "" })
	}).Shards
}

// lead makes the node the leader of all shards that it has.
func (n *node) lead() {
	n.t.Helper()
	for _, s := range n.awaitLeaders() {
		if slices.ContainsFunc(s.Nodes, func(o health.NodeStatus) bool { return o.Address == n.address }) {
			eventually(n.t, func() error {
				_, err := operator.Client{Address: n.address, Secret: secret, Shard: s.Name}.MoveLeader(n.t.Context(), n.address, false)
				return err
			})
		}
	}
}

// group is the nodes of a cluster.
type group []*node

func newGroup(t testing.TB) group { return group{newNode(t), newNode(t), newNode(t)} }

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

func (g group) at(address string) *node {
	return g[slices.IndexFunc(g, func(n *node) bool { return n.address == address })]
}

// start starts all nodes, and returns the leader. Empty ones form a cluster of one shard, unless more says otherwise.
func (g group) start(more ...string) *node {
	for _, n := range g {
		n.start(append([]string{g.join(), "--set=shards=1"}, more...)...)
	}
	return g.awaitWhole()
}

// form starts a new cluster.
func (g group) form(shards int, more ...string) group {
	g.start(append(more, fmt.Sprint("--set=shards=", shards))...)
	require.Len(g[0].t, g.awaitBalance(), shards)
	return g
}

// awaitWhole waits until exactly these nodes vote and all their replicas are ready, and returns the leader of the first shard.
func (g group) awaitWhole() *node {
	g[0].t.Helper()
	return g.at(g.awaitShards(func(health.ShardStatus) bool { return true })[0].Leader)
}

// awaitBalance is awaitWhole until each shard is where it belongs.
func (g group) awaitBalance() []health.ShardStatus {
	g[0].t.Helper()
	return g.awaitShards(func(s health.ShardStatus) bool { return s.Waiting == "" && cmp.Or(s.Preferred, s.Leader) == s.Leader })
}

func (g group) awaitShards(also func(health.ShardStatus) bool) []health.ShardStatus {
	g[0].t.Helper()
	for _, n := range g {
		n.awaitReady()
	}
	return g[0].awaitStatus("whole", func(s health.Status) bool {
		return len(s.Nodes) == len(g) && !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool {
			return s.Leader == "" || len(s.Nodes) < min(len(g), 3) || !also(s) || slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return !n.InSync() })
		})
	}).Shards
}
