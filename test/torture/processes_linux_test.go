//go:build torture

package torture_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/test/torture"
)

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
	t          *testing.T
	hosts      *hosts
	logs       string // the beginning of the names of log files
	settings   map[string]string
	single     bool // there is one server, without --join
	smallDisks bool // each node has a file system in memory, which a fault can fill

	mu      sync.Mutex // guards the following, and the nodes
	program string     // for the next start of any node that is restarted or new
	nodes   []*node
	rules   map[int]firewallRules // of the network faults that go on
	faults  int                   // so far
}

type node struct {
	localcluster.Node
	host               *localcluster.Host
	settings           map[string]string
	held, frozen, slow int // how many faults make it so
	mayExit            int // how many faults and operations allow that
	lastFreeze         time.Time
}

type firewallRules struct {
	host  *localcluster.Host
	rules []string
}

// startProcesses begins with the program in METAQ_PREVIOUS_BIN, if that is set and the seed is a multiple of three.
func startProcesses(t *testing.T, hosts *hosts, seed uint64) *processes {
	c := &processes{t: t, hosts: hosts, settings: torture.Settings(seed), program: os.Getenv("METAQ_BIN"), rules: map[int]firewallRules{}, smallDisks: seed%4 < 2}
	c.logs = filepath.Join(cmp.Or(*logs, t.TempDir()), fmt.Sprint("torture-", seed))
	if seed%3 == 0 {
		c.program = cmp.Or(os.Getenv("METAQ_PREVIOUS_BIN"), c.program)
	}
	maps.Copy(c.settings, map[string]string{
		"durability": []string{"async", "sync"}[seed%2], "shards": []string{"3", "3", "1", "2"}[seed%4],
		"segment-bytes": fmt.Sprint(segmentBytes), "ring-bytes": "8MiB", "disk-max-use": "100", "disk-stop-use": "100",
	})
	size := 3
	if c.single = torture.HasSingleServer(seed); c.single {
		size, c.settings["shards"] = 1, "0"
	}
	for range size {
		c.nodes = append(c.nodes, c.newNode(nil))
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

// checkLogs finds the panics and data races that clients take for failed requests, or do not notice.
func (c *processes) checkLogs() {
	defect := regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE|.*runtime/debug\.Stack).*`)
	names, err := filepath.Glob(c.logs + "-[0-9]*.log")
	require.NoError(c.t, err)
	require.NotEmpty(c.t, names)
	for _, name := range names {
		log, err := os.ReadFile(name)
		c.check(err)
		if defect.Match(log) {
			c.t.Errorf("%s has: %s", name, defect.Find(log))
		}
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

// newNode has the cluster's settings, and then others.
func (c *processes) newNode(others map[string]string) *node {
	host, err := c.hosts.take()
	if err != nil {
		panic(err)
	}
	n := &node{host: host, settings: maps.Clone(c.settings), Node: localcluster.Node{
		Dir: c.t.TempDir(), Address: host.Address, LogFile: c.logs + "-" + host.IP + ".log",
		Env: []string{"METAQ_CLUSTER_SECRET=" + secret},
	}}
	maps.Copy(n.settings, others)
	n.install(c.program)
	c.check(os.Mkdir(n.folder(), 0o700))
	if c.smallDisks {
		c.check(syscall.Mount("tmpfs", n.folder(), "tmpfs", 0, "size=256m"))
	}
	return n
}

// install chooses the program of the node's next start, and the settings that this knows.
func (n *node) install(program string) {
	n.Program, n.Args = n.host.WrapCommand(program), nil
	for _, name := range slices.Sorted(maps.Keys(n.settings)) {
		if program == os.Getenv("METAQ_BIN") || !slices.Contains(torture.NewSettings, name) {
			n.Args = append(n.Args, "--set="+name+"="+n.settings[name])
		}
	}
}

func (n *node) folder() string { return filepath.Join(n.Dir, "data") }

func (c *processes) addresses() (list []string) {
	for _, n := range c.nodes {
		list = append(list, n.Address)
	}
	return list
}

func (c *processes) start(n *node) {
	if n.held == 0 {
		var join []string
		if !c.single {
			join = append(join, "--join="+strings.Join(c.addresses(), ","))
		}
		c.check(n.Start(join...))
		if n.frozen > 0 {
			c.check(n.Freeze(c.t.Context()))
		}
	}
}

// kill requires that the node has not ended by itself.
func (c *processes) kill(n *node) {
	if n.held++; n.held == 1 && n.Process != nil {
		if n.mayExit == 0 {
			c.check(n.CheckRunning())
		}
		n.Kill()
	}
}

func (c *processes) discard(n *node) {
	c.kill(n)
	if c.smallDisks {
		c.check(syscall.Unmount(n.folder(), syscall.MNT_DETACH))
	}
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

func (c *processes) AddNode(region string) (address string) {
	c.locked(func() {
		n := c.newNode(map[string]string{"region": region})
		c.nodes, address = append(c.nodes, n), n.Address
		c.start(n)
	})
	return address
}

func (c *processes) RemoveNode(address string) {
	n := c.find(address)
	c.locked(func() {
		c.discard(n)
		c.nodes = slices.DeleteFunc(c.nodes, func(other *node) bool { return other == n })
	})
}

func (c *processes) Kill(address string) (start func()) {
	n := c.find(address)
	c.locked(func() { c.kill(n) })
	return func() { c.release(n) }
}

func (c *processes) AllowExit(address string) (end func()) { return c.allowExit(c.find(address)) }

// allowExit starts a node that has exited again at the end, as a service manager would.
func (c *processes) allowExit(n *node) (end func()) {
	c.locked(func() { n.mayExit++ })
	return func() {
		c.locked(func() {
			n.mayExit--
			if n.held == 0 && n.CheckRunning() != nil {
				c.start(n)
			}
		})
	}
}

func (c *processes) Folder(address string) (vfs.FS, string) {
	return vfs.Default, c.find(address).folder()
}

func (c *processes) StartServer(shard string) (address string, stop func()) {
	var n *node
	c.locked(func() { n = c.newNode(map[string]string{"shard": shard, "region": "", "shards": "0"}) })
	c.check(n.Start())
	return n.Address, func() { c.locked(func() { c.discard(n) }) }
}

// startJava returns the input and output of java/Driver.java, or nil unless METAQ_TORTURE_JAVA has its class path.
func (c *processes) startJava() io.ReadWriter {
	classPath := os.Getenv("METAQ_TORTURE_JAVA")
	if classPath == "" {
		return nil
	}
	log, err := os.Create(c.logs + "-java.log")
	require.NoError(c.t, err)
	defer log.Close()
	cmd := localcluster.Command(c.t.Context(), "java", "-Xmx500m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home="+c.logs+"-java", "-cp", classPath, "Driver")
	cmd.Env, cmd.Stderr = append(cmd.Env, "NAMESRV_ADDR="+strings.Join(c.Nodes(), ";")), log
	input, err := cmd.StdinPipe()
	require.NoError(c.t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(c.t, err)
	require.NoError(c.t, cmd.Start())
	c.t.Cleanup(func() { cmd.Wait() })
	return struct {
		io.Reader
		io.Writer
	}{output, input}
}

// Restart starts the current program, so a rolling restart upgrades a cluster of the previous release.
func (c *processes) Restart(address string) {
	n := c.find(address)
	var running *localcluster.Process
	c.locked(func() {
		c.program = os.Getenv("METAQ_BIN")
		n.install(c.program)
		if n.held++; n.held == 1 {
			running = n.Process
		}
	})
	if running != nil {
		c.stop(n, running)
	}
	c.release(n)
}

// stop requires an orderly exit.
func (c *processes) stop(n *node, running *localcluster.Process) {
	ctx, cancel := context.WithTimeout(c.t.Context(), torture.Patience)
	defer cancel()
	began := time.Now()
	err := running.Stop(ctx)
	var frozen bool
	c.locked(func() { frozen = n.lastFreeze.After(began) })
	switch {
	case err == nil:
	case strings.Contains(err.Error(), "signal: terminated"): // a process that has just begun has no handler for the signal yet
	case frozen && time.Since(began) >= daemon.GracePeriod && strings.Contains(err.Error(), "exit status 1\n"): // the freeze counts towards that limit
	default:
		c.check(err)
	}
}

func (c *processes) release(n *node) {
	c.locked(func() {
		n.held--
		c.start(n)
	})
}
