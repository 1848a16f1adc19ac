//go:build torture

package torture_test

import (
	"bufio"
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/test/torture"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Int("seeds", 1, "how many seeds are played")
	duration  = flag.Duration("time", 30*time.Second, "for how long faults begin in each seed")
	logs      = flag.String("logs", "", "a folder for the history and the nodes' logs of each seed")
)

const secret = "the secret of a cluster under test"

// TestOnProcesses needs a network namespace of its own: start it with test/torture/run.
func TestOnProcesses(t *testing.T) {
	network, err := localcluster.NewNetwork()
	require.NoError(t, err)
	t.Cleanup(network.Close)
	hosts := &hosts{network: network}
	total := torture.NewTotal()
	for seed := *firstSeed; seed < *firstSeed+uint64(*seeds); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			began := time.Now()
			c := startProcesses(t, hosts, seed)
			report := torture.Run(t.Context(), torture.Options{
				Seed: seed, Cluster: c, Secret: secret, Async: c.settings["durability"] == "async", Duration: *duration, Log: c.historyLog(),
			})
			total.Add(report, time.Since(began).Round(time.Second))
			if report.Violations != nil {
				t.Errorf("the same features and faults run with: test/torture/run -seed %d -time %s -logs /tmp\n%s", seed, *duration, strings.Join(report.Violations, "\n"))
			}
		})
	}
	t.Log(total)
}

// hosts lends the namespaces of a network, which has only a limited number.
type hosts struct {
	network *localcluster.Network
	free    []*localcluster.Host
}

func (h *hosts) take() (*localcluster.Host, error) {
	if len(h.free) == 0 {
		return h.network.AddHost()
	}
	host := h.free[0]
	h.free = h.free[1:]
	return host, nil
}

// processes implements [torture.Cluster] with a process and a network namespace for each node.
type processes struct {
	t        *testing.T
	hosts    *hosts
	logs     string // the beginning of the names of log files
	settings map[string]string

	mu      sync.Mutex // guards the following, and the nodes
	program string     // for the next start of any node that is restarted or new
	nodes   []*node
	rules   map[int]firewallRules // of the network faults that go on
	faults  int                   // so far
}

type node struct {
	localcluster.Node
	host         *localcluster.Host
	held, frozen int  // how many faults make it so
	leaving      bool // it may exit
}

type firewallRules struct {
	host  *localcluster.Host
	rules []string
}

// startProcesses begins with the program in METAQ_PREVIOUS_BIN, if that is set and the seed is a multiple of three.
func startProcesses(t *testing.T, hosts *hosts, seed uint64) *processes {
	c := &processes{t: t, hosts: hosts, settings: torture.Settings(), program: os.Getenv("METAQ_BIN"), rules: map[int]firewallRules{}}
	c.logs = filepath.Join(cmp.Or(*logs, t.TempDir()), fmt.Sprint("torture-", seed))
	if seed%3 == 0 {
		c.program = cmp.Or(os.Getenv("METAQ_PREVIOUS_BIN"), c.program)
	}
	maps.Copy(c.settings, map[string]string{
		"durability": []string{"async", "sync"}[seed%2], "shards": []string{"3", "3", "1", "2"}[seed%4],
		"segment-bytes": "1MiB", "ring-bytes": "8MiB", "max-message-bytes": "64KiB", "disk-max-use": "100", "disk-stop-use": "100",
	})
	for range 3 {
		c.addNode()
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			c.discard(n)
		}
	})
	for _, n := range c.nodes {
		c.start(n)
	}
	return c
}

func (c *processes) historyLog() func(string, ...any) {
	file, err := os.Create(c.logs + "-history.log")
	require.NoError(c.t, err)
	var mu sync.Mutex
	w := bufio.NewWriter(file)
	c.t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		w.Flush()
		file.Close()
	})
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(w, time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
	}
}

// check is for any goroutine.
func (c *processes) check(err error) {
	if err != nil {
		c.t.Error(err)
	}
}

func (c *processes) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *processes) addNode() *node {
	host, err := c.hosts.take()
	if err != nil {
		panic(err)
	}
	n := &node{host: host, Node: localcluster.Node{
		Program: host.Inside(c.program), Dir: c.t.TempDir(), Address: host.Address, LogFile: c.logs + "-" + host.IP + ".log",
		Env: []string{"METAQ_CLUSTER_SECRET=" + secret},
	}}
	for _, name := range slices.Sorted(maps.Keys(c.settings)) {
		n.Args = append(n.Args, "--set="+name+"="+c.settings[name])
	}
	c.nodes = append(c.nodes, n)
	return n
}

func (c *processes) addresses() (list []string) {
	for _, n := range c.nodes {
		list = append(list, n.Address)
	}
	return list
}

func (c *processes) start(n *node) {
	if n.held == 0 {
		c.check(n.Start("--join=" + strings.Join(c.addresses(), ",")))
		if n.frozen > 0 {
			c.check(n.Freeze(c.t.Context()))
		}
	}
}

// kill requires that the node has not ended by itself.
func (c *processes) kill(n *node) {
	if n.held++; n.held == 1 && n.Process != nil {
		if !n.leaving {
			c.check(n.CheckRunning())
		}
		n.Kill()
	}
}

func (c *processes) discard(n *node) {
	c.kill(n)
	c.hosts.free = append(c.hosts.free, n.host)
}

// find returns nil for a node that has just been removed.
func (c *processes) find(address string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.addresses(), address); i >= 0 {
		return c.nodes[i]
	}
	return nil
}

func (c *processes) Nodes() (list []string) {
	c.locked(func() { list = c.addresses() })
	return list
}

func (*processes) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (c *processes) AddNode() (address string) {
	c.locked(func() {
		n := c.addNode()
		c.start(n)
		address = n.Address
	})
	return address
}

func (c *processes) RemoveNode(address string, remove func()) {
	n := c.find(address)
	c.locked(func() { n.leaving = true })
	remove()
	c.locked(func() {
		c.discard(n)
		c.nodes = slices.DeleteFunc(c.nodes, func(other *node) bool { return other == n })
	})
}

// Restart starts the current program, so a rolling restart upgrades a cluster of the previous release.
func (c *processes) Restart(address string) {
	n := c.find(address)
	var running *localcluster.Process
	c.locked(func() {
		c.program = os.Getenv("METAQ_BIN")
		n.Program = n.host.Inside(c.program)
		if n.held++; n.held == 1 {
			running = n.Process
		}
	})
	if running != nil {
		ctx, cancel := context.WithTimeout(c.t.Context(), torture.Patience)
		defer cancel()
		// A process that has just begun has no handler for the signal yet.
		if err := running.Stop(ctx); err != nil && !strings.Contains(err.Error(), "signal: terminated") {
			c.check(err)
		}
	}
	c.release(n)
}

func (c *processes) release(n *node) {
	c.locked(func() {
		n.held--
		c.start(n)
	})
}

func (c *processes) Faults() []torture.Fault {
	fault := func(name string, traits torture.Trait, inject func(*node)) torture.Fault {
		return torture.Fault{Name: name, Traits: traits, Inject: func(address string) {
			if n := c.find(address); n != nil {
				inject(n)
			}
		}}
	}
	const peers = "192.0.2.1-192.0.2.99" // not the clients
	const dropIn, dropOut = "input ip saddr " + peers + " iif != lo drop", "output ip daddr " + peers + " oif != lo drop"
	return []torture.Fault{
		fault("crash", torture.Kills, c.crash),
		fault("outage of all nodes", torture.Kills, c.crashAll),
		fault("frozen node", 0, c.freeze),
		fault("partition", 0, func(n *node) { c.filter(n, dropIn, dropOut) }),
		fault("one-way partition", 0, func(n *node) { c.filter(n, []string{dropIn, dropOut}[rand.N(2)]) }),
		fault("vanished node", 0, func(n *node) { c.filter(n, "input iif != lo drop", "output oif != lo drop") }),
		fault("loss", 0, func(n *node) { c.filter(n, "input iif != lo numgen random mod 8 == 0 drop") }),
	}
}

// hold waits for as long as a fault lasts.
func (c *processes) hold() {
	period.Sleep(c.t.Context(), rand.N(min(*duration/3, []time.Duration{2, 10, 30}[rand.N(3)]*time.Second)))
}

func (c *processes) crash(n *node) {
	c.locked(func() { c.kill(n) })
	c.hold()
	c.release(n)
}

func (c *processes) crashAll(*node) {
	var crashes sync.WaitGroup
	c.locked(func() {
		for _, n := range c.nodes {
			crashes.Go(func() { c.crash(n) })
		}
	})
	crashes.Wait()
}

// freeze ignores errors, because another fault or an operation may end the process at any time.
func (c *processes) freeze(n *node) {
	c.locked(func() {
		n.frozen++
		n.Freeze(c.t.Context())
	})
	c.hold()
	c.locked(func() {
		if n.frozen--; n.frozen == 0 {
			n.Thaw()
		}
	})
}

// filter gives a node firewall rules for a while.
func (c *processes) filter(n *node, rules ...string) {
	var id int
	c.locked(func() {
		c.faults++
		id = c.faults
		c.rules[id] = firewallRules{n.host, rules}
		c.check(n.host.AddRules(rules...))
	})
	c.hold()
	c.locked(func() {
		delete(c.rules, id)
		c.check(c.hosts.network.Heal())
		for _, other := range c.rules {
			c.check(other.host.AddRules(other.rules...))
		}
	})
}
