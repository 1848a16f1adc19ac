// Package cluster_test runs clusters of real processes on loopback. The tests assert safety and eventual progress; durations are only logged.
// The binary is built once, or taken from METAQ_BIN. METAQ_FAILOVERS asks for the long run: see CONTRIBUTING.md.
package cluster_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// limit is how long anything may take on a slow machine; nothing waits for it to pass.
const limit = 2 * time.Minute

// lastLines is how much of a node's log a failed test shows; more would bury the failure.
const lastLines = 30

var (
	binary string
	secret = handshake.NewSecret()
	long   = os.Getenv("METAQ_FAILOVERS") != ""
)

// secretVariable gives nodes and commands the cluster's secret.
var secretVariable = "METAQ_CLUSTER_SECRET=" + secret

var missing = testenv.Missing

func TestMain(m *testing.M) {
	flag.Set("test.parallel", strconv.Itoa(min(3*runtime.GOMAXPROCS(0), 12))) // the tests mostly wait; the command line is read later
	if err := testenv.RunWithBinary(m, &binary); err != nil {
		panic(err)
	}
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
	cmd := localcluster.Command(ctx, program, args...)
	cmd.Env = append(cmd.Env, secretVariable)
	return cmd
}

// node is a [localcluster.Node] whose errors fail the test. A change of address or program applies from the next start.
type node struct {
	t       testing.TB
	address string
	dir     string
	program []string // the command line before its arguments
	server  localcluster.Node

	// Set by [bridge].
	network   *localcluster.Network
	namespace *localcluster.Host
}

func newNode(t testing.TB) *node {
	t.Helper()
	addresses, err := localcluster.FreeAddresses(1)
	require.NoError(t, err)
	n := &node{t: t, address: addresses[0], dir: t.TempDir(), program: []string{binary}}
	n.server = localcluster.Node{Dir: n.dir, LogFile: n.path("log"), Env: []string{secretVariable}, Args: []string{
		"--nameserver-port=-1", "--grpc-port=-1", "--http-port=-1",
		"--set=segment-bytes=16MiB", "--set=retention-time=3650d", "--set=disk-max-use=100", "--set=disk-stop-use=100",
	}}
	t.Cleanup(func() {
		n.kill()
		log, _ := os.ReadFile(n.server.LogFile) // there is none before the first start
		if t.Failed() {
			lines := strings.SplitAfter(string(log), "\n")
			t.Logf("%s said last:\n%s", n.address, strings.Join(lines[max(len(lines)-lastLines, 0):], ""))
		}
		require.NotContains(t, string(log), secret)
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
	n.server.Program, n.server.Address = n.program, n.address
	require.NoError(n.t, n.server.Start(more...))
	context.AfterFunc(n.t.Context(), n.server.Process.Kill) // before the clean-ups, which may wait for clients of a frozen node
}

// said is the log since the latest start.
func (n *node) said() string { return n.server.Log() }

// requireStep fails the test if a step returns an error or hangs.
func (n *node) requireStep(step func(context.Context) error) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	defer cancel()
	require.NoError(n.t, step(ctx), n.address)
}

func (n *node) awaitLog(text string) {
	n.t.Helper()
	n.requireStep(func(ctx context.Context) error { return n.server.AwaitLog(ctx, text) })
}

func (n *node) awaitReady() { n.awaitLog(`"msg":"ready"`) }

func (n *node) requireExit(code int, saying string) {
	n.t.Helper()
	var got int
	n.requireStep(func(ctx context.Context) (err error) {
		got, err = n.server.Wait(ctx)
		return err
	})
	require.Equal(n.t, code, got)
	require.Contains(n.t, n.said(), saying)
}

func (n *node) stop() {
	n.t.Helper()
	n.requireStep(n.server.Stop)
}

func (n *node) kill() {
	if n.server.Process != nil {
		n.server.Kill()
	}
}

func (n *node) freeze() { n.requireStep(n.server.Freeze) }

func (n *node) thaw() { require.NoError(n.t, n.server.Thaw()) }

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
			return s.Leader == "" || len(s.Nodes) < min(len(g), 3) || !also(s) || slices.ContainsFunc(s.Nodes, isBehind)
		})
	}).Shards
}

func isBehind(n health.NodeStatus) bool { return !n.InSync() && !(n.Spare && n.IsHealthy()) }
