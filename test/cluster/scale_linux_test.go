//go:build scale

package cluster_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/tools/bench"
	"github.com/metaqio/metaq/internal/tools/sizing"
)

func newGroupOf(t testing.TB, size int) (g group) {
	for range size {
		g = append(g, newNode(t))
	}
	return g
}

func TestTwelveNodesWith48ShardsServeTheOfficialClient(t *testing.T) {
	g := newGroupOf(t, 12).form(48)
	status := g[0].awaitStatus("led", func(s health.Status) bool { return s.Leader != "" })
	require.Len(t, slices.DeleteFunc(status.Nodes, func(n health.NodeStatus) bool { return n.Spare }), placement.ControlVoters)
	require.Contains(t, g[0].must("cluster", "status"), "12 of 12 nodes and 48 of 48 shards are in order")

	l := startLoad(g)
	l.keysMove = true
	l.addJava(g, false)
	l.awaitProgress()
	victim := g.at(status.Shards[slices.IndexFunc(status.Shards, func(s health.ShardStatus) bool { return s.Name == l.acks()[goKeyed][0].shard })].Leader)
	victim.kill()
	l.awaitProgress()
	victim.start(g.join())
	g.awaitBalance()
	l.check(group{g.at(status.Leader)})
	shards := map[string]bool{}
	for at := range g[1].read(topic) {
		shards[at.shard] = true
	}
	require.Len(t, shards, 4)
	require.NotContains(t, shards, status.Shards[0].Name, "the control shard takes no messages")
}

// BenchmarkIdleNodes prints what an idle node takes in a cluster of twelve, and in one of three with as many replicas on each. Both run side by side.
func BenchmarkIdleNodes(b *testing.B) {
	const settling, measuring = 15 * time.Second, 20 * time.Second
	groups := []group{newGroupOf(b, 3).form(13), newGroupOf(b, 12).form(48)}
	<-time.After(settling)
	before := []consumption{groups[0].consumed(), groups[1].consumed()}
	<-time.After(measuring)
	printRow("Idle, for each node", "processor ms a second", "resident MiB")
	for i, g := range groups {
		used, nodes := g.consumed().since(before[i]), float64(len(g))
		printRow(fmt.Sprint(len(g), " nodes"), fmt.Sprintf("%.1f", 1000*used.cores/nodes), fmt.Sprintf("%.0f", used.resident/nodes/(1<<20)))
	}
}

// consumption is that of some nodes together: totals, or what a second has added to them.
type consumption struct {
	at                          time.Time
	cores, disk, sent, resident float64 // seconds and bytes
}

func (g group) consumed() (c consumption) {
	for _, n := range g {
		c.cores += n.processorTime().Seconds()
		c.resident += 1024 * n.procNumber("status", "VmRSS:", 0)
		if n.namespace != nil {
			c.sent += n.procNumber("net/dev", "eth0:", 8)
		}
	}
	c.at, c.disk = time.Now(), g[0].deviceWrites()
	return c
}

func (c consumption) since(before consumption) consumption {
	seconds := c.at.Sub(before.at).Seconds()
	return consumption{c.at, (c.cores - before.cores) / seconds, (c.disk - before.disk) / seconds, (c.sent - before.sent) / seconds, c.resident}
}

// deviceWrites returns the bytes that all programs have written to the node's disk. The figure of a process would count whole folios of the page cache.
func (n *node) deviceWrites() (bytes float64) {
	var folder unix.Stat_t
	require.NoError(n.t, unix.Stat(n.dir, &folder))
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(folder.Dev), unix.Minor(folder.Dev)))
	require.NoError(n.t, err)
	_, err = fmt.Sscan(strings.Fields(string(text))[6], &bytes)
	require.NoError(n.t, err)
	return 512 * bytes
}

// procNumber reads one of the numbers that follow a label in a file of the node's process.
func (n *node) procNumber(file, label string, index int) (value float64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", n.server.PID(), file))
	require.NoError(n.t, err)
	_, rest, found := strings.Cut(string(text), label)
	require.True(n.t, found, "%s", text)
	_, err = fmt.Sscan(strings.Fields(rest)[index], &value)
	require.NoError(n.t, err)
	return value
}

// BenchmarkSizingModel gives clusters the same load for each node, in turns, and prints what they use as a ratio to the model. As the manual advises,
// the processor time of three nodes calibrates the model. It needs a new network namespace, and a disk that nothing else writes to.
func BenchmarkSizingModel(b *testing.B) {
	const rounds, ratePerNode = 5, 2000
	all := bridge(b, newGroupOf(b, 3+5+7))
	groups := []group{all[:3], all[3:8], all[8:]}
	for _, g := range groups {
		g.form(len(g), "--set=segment-bytes=1GiB", "--allow-anonymous", "--set=classic-admin-from=0.0.0.0/0")
		g[0].must("topic", "create", topic, "--queues", "4")
	}
	var processor, disk, network [3][]float64
	for range rounds {
		for i, g := range groups {
			load := sizing.Load{Rate: float64(ratePerNode * len(g)), BodyBytes: 1 << 10, Batch: 100, Groups: 1, Compression: 1}
			used, model := g.measure(load), load.On(len(g), len(g))
			processor[i] = append(processor[i], used.cores/model.Cores)
			disk[i], network[i] = append(disk[i], used.disk/model.DiskWrites), append(network[i], used.sent/model.NetworkBytes)
		}
	}
	printRow("Measured to modelled, medians", "processor", "calibrated", "disk writes", "sent bytes")
	for i, g := range groups {
		var cells []any
		for _, ratio := range []float64{median(processor[i]), median(processor[i]) / median(processor[0]), median(disk[i]), median(network[i])} {
			cells = append(cells, fmt.Sprintf("%.2f", ratio))
		}
		printRow(fmt.Sprint(len(g), " nodes"), cells...)
	}
}

// measure returns what the nodes use in a second of a load.
func (g group) measure(l sizing.Load) consumption {
	wait := startBench[bench.E2EResult](g[0], fmt.Sprintf("e2e --topic %s --rate %.0f --size %d --batch %d --connections %d --consumers %[5]d --duration 6s",
		topic, l.Rate, l.BodyBytes, l.Batch, len(g)))
	<-time.After(1500 * time.Millisecond)
	before := g.consumed()
	<-time.After(4 * time.Second)
	used := g.consumed().since(before)
	r := wait()
	require.False(g[0].t, r.Failed(), "%+v %+v", r.Produce, r.Consume)
	return used
}
