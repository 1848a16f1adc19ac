package cluster_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
	{"the leader is cut off", func(g group) { g[0].isolate("drop", g[1:]) }, []int{0}},
	{"a follower is cut off", func(g group) { g[2].isolate("drop", g[:2]) }, []int{2}},
	{"the leader hears nobody", func(g group) { g[0].rule("input ip saddr %s drop", g[1:]) }, []int{0}},
	{"nobody hears the leader", func(g group) { g[0].rule("output ip daddr %s drop", g[1:]) }, []int{0}},
	{"the leader's connections are reset", func(g group) { g[0].isolate("tcp dport 10911 reject with tcp reset", g[1:]) }, []int{0}},
	{"the leader calls others, and cannot be called", func(g group) { g[0].rule("input ip saddr %s tcp dport 10911 drop", g[1:]) }, nil},
	{"the leader is called, and cannot call", func(g group) { g[0].rule("output ip daddr %s tcp dport 10911 drop", g[1:]) }, nil},
	{"only a third node reaches both the leader and a follower", func(g group) { g[0].isolate("drop", g[2:]) }, nil},
	{"the leader vanishes for clients too", func(g group) { g[0].inside("nft", "add rule ip faults input drop; add rule ip faults output drop") }, nil},
	{"each node is alone", func(g group) { g[0].isolate("drop", g[1:]); g[1].isolate("drop", g[2:]) }, []int{0, 1, 2}},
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
	for _, n := range g {
		n.inside("nft", "flush table ip faults")
	}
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
func bridge(t *testing.T, g group) group {
	addresses, err := net.InterfaceAddrs()
	require.NoError(t, err)
	require.Empty(t, addresses, "this is no new network namespace")
	run(t, "ip", "link", "set", "lo", "up")
	run(t, "ip", "link", "add", "name", "hub", "up", "type", "bridge")
	run(t, "ip", "address", "add", "192.0.2.100/24", "dev", "hub")
	for i, n := range g {
		holder := command(t.Context(), "sleep", "infinity") // of the namespace
		holder.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET
		require.NoError(t, holder.Start())
		t.Cleanup(func() { holder.Wait() })
		pid := strconv.Itoa(holder.Process.Pid)
		n.address, n.program = fmt.Sprintf("192.0.2.%d:10911", i+1), []string{"nsenter", "--net=/proc/" + pid + "/ns/net", binary}
		run(t, "ip", "link", "add", "name", "node"+pid, "up", "master", "hub", "type", "veth", "peer", "name", "eth0", "netns", pid)
		n.inside("ip", "address", "add", n.host()+"/24", "dev", "eth0")
		n.inside("ip", "link", "set", "eth0", "up")
		n.inside("ip", "link", "set", "lo", "up")
		n.inside("nft", "add table ip faults")
		for _, hook := range []string{"input", "output"} {
			n.inside("nft", fmt.Sprintf("add chain ip faults %s { type filter hook %[1]s priority 0; }", hook))
		}
	}
	return g
}

func run(t testing.TB, line ...string) {
	t.Helper()
	out, err := command(t.Context(), line[0], line[1:]...).CombinedOutput()
	require.NoError(t, err, "%q: %s", line, out)
}

// inside runs a command in the namespace of a node of [bridgedGroup].
func (n *node) inside(line ...string) { run(n.t, slices.Concat(n.program[:2], line)...) }

// rule adds one for the address of each of the others.
func (n *node) rule(pattern string, others group) {
	for _, other := range others {
		n.inside("nft", "add rule ip faults "+fmt.Sprintf(pattern, other.host()))
	}
}

// isolate gives a verdict on the packets between the node and others, where they arrive.
func (n *node) isolate(verdict string, others group) {
	n.rule("input ip saddr %s "+verdict, others)
	for _, other := range others {
		other.rule("input ip saddr %s "+verdict, group{n})
	}
}
