package cluster_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// A partition test runs in a copy of this process, which has user and network namespaces of its own: the clients and a bridge are there. Each node is in
// a further namespace, with its own rules. Nothing of this reaches the machine's network, or outlives the processes.

// insideVariable marks that copy.
const insideVariable = "METAQ_IN_NAMESPACE"

// A partition breaks the network of a cluster, whose leader is first.
type partition struct {
	name     string
	cut      func(g group)
	minority []int // these nodes have to say that they cannot serve
}

var partitions = []partition{
	{"the leader is cut off", func(g group) { g[0].isolate(localcluster.Drop, g[1:]) }, []int{0}},
	{"a follower is cut off", func(g group) { g[2].isolate(localcluster.Drop, g[:2]) }, []int{2}},
	{"the leader hears nobody", func(g group) { g[0].rule("input ip saddr %s drop", g[1:]) }, []int{0}},
	{"nobody hears the leader", func(g group) { g[0].rule("output ip daddr %s drop", g[1:]) }, []int{0}},
	{"the leader's connections are reset", func(g group) { g[0].isolate(localcluster.Reset, g[1:]) }, []int{0}},
	{"the leader calls others, and cannot be called", func(g group) { g[0].rule("input ip saddr %s tcp dport 10911 drop", g[1:]) }, nil},
	{"the leader is called, and cannot call", func(g group) { g[0].rule("output ip daddr %s tcp dport 10911 drop", g[1:]) }, nil},
	{"only a third node reaches both the leader and a follower", func(g group) { g[0].isolate(localcluster.Drop, g[2:]) }, nil},
	{"the leader vanishes for clients too", func(g group) { g[0].isolateFromAll() }, nil},
	{"each node is alone", func(g group) { g[0].isolate(localcluster.Drop, g[1:]); g[1].isolate(localcluster.Drop, g[2:]) }, []int{0, 1, 2}},
}

// partitionTime is how long a partition lasts at least: several election timeouts.
const partitionTime = 3 * time.Second

func TestPartitionsLoseNothing(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	withShards(t, func(t *testing.T, shards int) {
		if os.Getenv(insideVariable) == "" {
			repeatInNamespace(t)
			return
		}
		g := bridgedGroup(t).form(shards, "--allow-anonymous")
		l := startLoad(g)
		l.addJava(g, false)
		for _, p := range partitions {
			leader := g.at(g.awaitBalance()[0].Leader)
			p.play(append(group{leader}, g.without(leader)...), l)
		}
		g.awaitBalance()
		l.check(g)
	})
}

func (p partition) play(g group, l *load) {
	begun := time.Now()
	defer func() { l.t.Logf("%s: %v", p.name, time.Since(begun).Round(time.Second)) }()
	p.cut(g)
	for _, i := range p.minority {
		g[i].awaitRefusal()
	}
	for served := len(p.minority) == len(g); !served; served = time.Since(begun) > partitionTime {
		l.awaitProgress()
	}
	g.heal()
	g.awaitWhole()
	l.awaitProgress()
}

// awaitRefusal waits until the node tells clients that it cannot serve.
func (n *node) awaitRefusal() {
	n.t.Helper()
	eventually(n.t, func() error {
		c, err := remoting.Dial(n.t.Context(), n.address, remoting.ClientOptions{})
		if err != nil {
			return err
		}
		defer c.Close()
		a, err := c.Call(n.t.Context(), &protocol.Command{Code: protocol.ReqGetAllTopicConfig, Version: protocol.ServerVersion})
		if err == nil && (a.Detail() != protocol.DetailNoLeader || !strings.Contains(a.Remark, "cut off")) {
			err = fmt.Errorf("%s is in the minority, and answers %s: %s", n.address, protocol.RespName(a.Code), a.Remark)
		}
		return err
	})
}

// repeatInNamespace has a copy of this process run the test.
func repeatInNamespace(t *testing.T) {
	for _, tool := range []string{"ip", "nft", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			missing(t, "iproute2, nftables and util-linux: "+err.Error())
		}
	}
	cmd := command(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), insideVariable+"=1", "METAQ_BIN="+binary)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET
	cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
	cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	if err := cmd.Start(); err != nil {
		missing(t, "the right to make namespaces: "+err.Error())
	}
	require.NoError(t, cmd.Wait())
}

// bridgedGroup gives three nodes, each in a namespace of its own.
func bridgedGroup(t *testing.T) group { return bridge(t, newGroup(t)) }

// bridge gives each node a namespace of its own.
func bridge(t testing.TB, g group) group {
	network, err := localcluster.NewNetwork()
	require.NoError(t, err)
	t.Cleanup(network.Close)
	for _, n := range g {
		host, err := network.AddHost()
		require.NoError(t, err)
		n.network, n.namespace, n.address, n.program = network, host, host.Address, host.WrapCommand(binary)
	}
	return g
}

func run(t testing.TB, line ...string) {
	t.Helper()
	out, err := command(t.Context(), line[0], line[1:]...).CombinedOutput()
	require.NoError(t, err, "%q: %s", line, out)
}

// rule adds one for the address of each of the others.
func (n *node) rule(pattern string, others group) {
	for _, other := range others {
		require.NoError(n.t, n.namespace.AddRules(fmt.Sprintf(pattern, other.host())))
	}
}

// isolate cuts the links between the node and others.
func (n *node) isolate(verdict localcluster.Verdict, others group) {
	for _, other := range others {
		require.NoError(n.t, n.namespace.Cut(other.namespace, verdict))
	}
}

// isolateFromAll cuts the node off from clients too.
func (n *node) isolateFromAll() { require.NoError(n.t, n.namespace.CutAll()) }

// heal restores all links of the group's network.
func (g group) heal() { require.NoError(g[0].t, g[0].network.Heal()) }
