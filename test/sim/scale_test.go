package sim

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"runtime"
	"runtime/metrics"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/test/torture"
)

// In these tests the seed is the number of nodes.
var nodeCounts = flag.String("nodes", "8", "the sizes of the large clusters, separated by commas")

const (
	shardsPerNode = 4
	rebuildTime   = 10 * time.Second
	// countTime is for how long traffic is counted: the longest period of a client or a node.
	countTime = 30 * time.Second
)

func sizes(t *testing.T) (list []uint64) {
	for text := range strings.SplitSeq(*nodeCounts, ",") {
		n, err := strconv.ParseUint(text, 10, 8)
		require.NoError(t, err)
		list = append(list, n)
	}
	return list
}

func largeCluster(w *world) {
	w.idle, w.retention, w.syncTime, w.size = true, 0, 500*time.Microsecond, int(*firstSeed)
	w.large, w.wanted = true, min(shardsPerNode*w.size, placement.MaxShards)
	for i := range w.size {
		w.sites = append(w.sites, "/"+string(rune('a'+i%3)))
	}
	maps.Copy(w.settings, torture.Settings(0))
	maps.Copy(w.settings, map[string]string{
		"require-authentication": "false", "classic-admin-from": "0.0.0.0/0", "durability": "sync", "checkpoint-interval": "1m", "compress-after": "auto",
		"packed-records": "auto", "snapshot-bytes-per-second": "0", "rebuild-after": rebuildTime.String(),
	})
}

// collectMuchGarbage is collectGarbage for large clusters, which allocate gigabytes in the milliseconds in which they form or change.
func collectMuchGarbage() {
	allocated, collected := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}, uint64(0)
	for range time.Tick(time.Millisecond) {
		metrics.Read(allocated)
		if allocated[0].Value.Uint64() > collected+*firstSeed<<26 {
			collected = allocated[0].Value.Uint64()
			synctest.Wait()
			runtime.GC()
		}
	}
}

// scripted is a cluster whose only fault is a story.
type scripted struct {
	tortured
	story func()
}

func (c scripted) Faults() []torture.Fault {
	traits := torture.Exclusive | torture.Kills | torture.Retires | torture.MovesShards
	return []torture.Fault{{Name: "story", Traits: traits, Inject: func(string) { c.story() }}}
}

// underLoad plays a story beside some features of the workload, with its checker.
func (w *world) underLoad(topics int, features []string, story func()) {
	report := torture.Run(context.Background(), torture.Options{
		Seed: 0, Cluster: scripted{tortured{w}, story}, Secret: secret, Duration: time.Nanosecond, Log: w.logf, With: features, Only: true, Topics: topics,
	})
	w.Torture, w.Violations = &report, append(w.Violations, report.Violations...)
}

// traffic is what was written to connections.
type traffic struct{ bytes, writes int }

var purposeField = regexp.MustCompile(`"purpose":"([a-z]+)`)

// count adds a write to the traffic of a machine.
func (c *conn) count(b []byte) {
	if c.owner.sent == nil {
		return
	}
	if c.purpose == "" && (c.owner == c.owner.w.outside || c.peer.owner == c.owner.w.outside) {
		c.purpose, c.peer.purpose = "clients", "clients"
	} else if c.purpose == "" {
		if found := purposeField.FindSubmatch(b); found != nil {
			c.purpose, c.peer.purpose = string(found[1]), string(found[1])
		}
	}
	t := c.owner.sent[c.purpose]
	c.owner.sent[c.purpose] = traffic{t.bytes + len(b), t.writes + 1}
}

// Purposes of connections.
const (
	stateStreams = "watch"  // each node tells its state to every other one
	calls        = "leader" // a node calls the shards of its gRPC and HTTP clients
)

// maxCallConnections follows from the load: a node's clients use about 30 leaders, and as many nodes use its shards. A small cluster has fewer.
const maxCallConnections = 64

// countGoroutines returns those of the whole process, and those of them that serve state streams.
func countGoroutines() (all, streams int) {
	var profile bytes.Buffer
	check(pprof.Lookup("goroutine").WriteTo(&profile, 1))
	_, groups, _ := strings.Cut(profile.String(), "\n")
	for group := range strings.SplitSeq(groups, "\n\n") {
		var n int
		fmt.Sscan(group, &n)
		all += n
		if strings.Contains(group, "cluster/gossip.go") {
			streams += n
		}
	}
	return all, streams
}

// measureNodes puts into the result what a node has and does on average, and what the control shard's leader sends.
func (w *world) measureNodes() {
	sleep(countTime) // the clients connect, and learn their routes
	for _, m := range w.nodes {
		clear(m.sent)
	}
	sleep(countTime)
	leader, sums := must(w.status(w.nodes)).Leader, map[string]int{}
	for _, m := range w.nodes {
		for purpose, t := range m.sent {
			switch seconds := int(countTime.Seconds()); {
			case m.String() == leader:
				w.Effects["control leader: bytes a second"] += t.bytes / seconds
			case purpose == stateStreams:
				sums["state streams: bytes a second"] += t.bytes / seconds
			default:
				sums["bytes a second"] += t.bytes / seconds
				sums["writes a minute"] += 60 * t.writes / seconds
			}
		}
		if m.String() == leader {
			continue
		}
		for _, l := range m.running.ports {
			sums["listeners"] += map[bool]int{false: 1}[l.closed]
		}
		for _, c := range m.running.conns {
			sums[cmp.Or(map[string]string{stateStreams: "state streams: connections", calls: "connections for calls"}[c.purpose], "other connections")]++
		}
	}
	for name, sum := range sums {
		w.Effects[name] = sum / (len(w.nodes) - 1)
	}
	all, streams := countGoroutines()
	w.Effects["goroutines"], w.Effects["state streams: goroutines"] = (all-streams)/len(w.nodes), streams/len(w.nodes)
}

func TestLargeClustersCostTheSameForEachNode(t *testing.T) {
	enter(t, func(w *world) { largeCluster(w); w.counting = true }, func(w *world) {
		w.underLoad(w.size, []string{"keyed send", "orderly", "FIFO"}, w.measureNodes)
	})
	var first result
	for i, nodes := range sizes(t) {
		r := spawn(t, nodes)()
		r.report(t, nodes)
		t.Logf("%d nodes: %s", nodes, list(r.Effects))
		if i == 0 {
			first = r
		}
		for _, name := range []string{"listeners", "other connections", "goroutines", "bytes a second", "writes a minute"} {
			require.LessOrEqual(t, float64(r.Effects[name]), 1.2*float64(first.Effects[name]), "%s at %d nodes", name, nodes)
		}
		require.LessOrEqual(t, r.Effects["connections for calls"], maxCallConnections)
		for _, name := range []string{"state streams: bytes a second", "control leader: bytes a second"} { // linear: about the same for each peer
			require.LessOrEqual(t, float64(r.Effects[name])/float64(nodes-1), 1.5*float64(first.Effects[name])/float64(sizes(t)[0]-1), "%s at %d nodes", name, nodes)
		}
	}
}

func TestLargeClustersSurviveFailures(t *testing.T) {
	enter(t, largeCluster, func(w *world) {
		w.underLoad(2, []string{"keyed send", "orderly", "ordered pop", "FIFO", "widen topic"}, w.playRoutineFailures)
	})
	for _, nodes := range sizes(t) {
		r := spawn(t, nodes)()
		r.report(t, nodes)
		require.NotNil(t, r.Torture)
		t.Logf("%d nodes: %d s, %s\nreached: %s", nodes, r.Seconds, list(r.Effects), list(r.Torture.Reached))
	}
}

func TestFourNodesSurviveASecondFailureAfterARebuild(t *testing.T) {
	enter(t, func(w *world) { largeCluster(w); w.sites, w.wanted = nil, 4 }, func(w *world) {
		w.underLoad(2, []string{"keyed send", "orderly"}, w.loseTwoInTurn)
	})
	const nodes = 4
	r := spawn(t, nodes)()
	r.report(t, nodes)
	require.Contains(t, r.Effects, "seconds to rebuild")
}

func (w *world) loseTwoInTurn() {
	awaitControl := func(goal string, nodes []*machine, holds func(health.Status) bool) {
		w.await(patience, func() error {
			s, err := w.status(nodes)
			return cmp.Or(err, unless(s.Leader != "" && holds(s), "%s: %+v", goal, s))
		})
	}
	isLearner := func(n health.NodeStatus) bool { return n.Role == health.RoleLearner }
	first := w.nodes[0]
	startFirst := w.loseUntilRebuilt(first)
	awaitControl("the rebuilt node keeps its vote", w.nodes, func(s health.Status) bool { return slices.ContainsFunc(s.Nodes, isLearner) })

	second := w.node(must(w.status(w.nodes)).Leader)
	startSecond := second.down(second.cutPower)
	survivors := slices.DeleteFunc(slices.Clone(w.nodes), func(m *machine) bool { return m == second })
	awaitControl("a shard has no new leader", survivors, func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards, func(shard health.ShardStatus) bool { return shard.Leader == "" || shard.Leader == second.String() })
	})

	w.nodes = append(w.nodes, first)
	startFirst()
	startSecond()
	awaitControl("the node that has returned has no vote", w.nodes, func(s health.Status) bool { return !slices.ContainsFunc(s.Nodes, isLearner) })
}

const (
	probeTopic, probedShards    = "probe", 24
	probeInterval, longestPause = 500 * time.Millisecond, time.Second
)

func (w *world) playRoutineFailures() {
	status := must(w.status(w.nodes))
	if voters := slices.DeleteFunc(slices.Clone(status.Nodes), func(n health.NodeStatus) bool { return n.Spare }); len(voters) != placement.ControlVoters {
		w.violate("scale", "the control shard has %d voters", len(voters))
	}
	check(w.request(http.MethodPost, "/topics", manage.NewTopic{Name: probeTopic}, nil))
	check(w.request(http.MethodPost, "/topics/"+probeTopic+"/resize", manage.ResizeRequest{Shards: probedShards}, nil))
	lost := w.nodes[slices.IndexFunc(w.nodes, func(m *machine) bool { return m.String() != status.Leader })]
	w.whileProbing("lost node", []*machine{lost}, func() { w.loseUntilRebuilt(lost) })
	w.removeLost(lost)

	leader := w.node(must(w.status(w.nodes)).Leader)
	for name, victims := range map[string][]*machine{
		"lost zone": slices.DeleteFunc(slices.Clone(w.nodes), func(m *machine) bool { return m.zone != "c" }), "lost control leader": {leader},
	} {
		w.await(patience, w.healthy)
		w.whileProbing(name, victims, func() { w.loseForAWhile(victims) })
	}
	w.await(patience, w.healthy)
}

// loseUntilRebuilt returns when other nodes have the replicas of a node.
func (w *world) loseUntilRebuilt(m *machine) (start func()) {
	began := time.Now()
	start = m.down(m.cutPower)
	w.nodes = slices.DeleteFunc(slices.Clone(w.nodes), func(o *machine) bool { return o == m })
	w.await(patience, func() error {
		sleep(4 * time.Second)
		s, err := w.status(w.nodes)
		rebuilt := slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return n.Rebuilt })
		whole := err == nil && !slices.ContainsFunc(s.Shards[1:], func(shard health.ShardStatus) bool { return shard.Survives < 1 || shard.Waiting != "" })
		return unless(rebuilt && whole, "the replicas of %s are not rebuilt: %v", m, err)
	})
	w.Effects["seconds to rebuild"] = int((time.Since(began) - rebuildTime).Seconds())
	return start
}

func (w *world) removeLost(m *machine) {
	o := w.operator(w.nodes[0])
	o.Discard = true
	w.await(patience, func() error { _, err := o.Remove(context.Background(), m.String(), false); return err })
}

// loseForAWhile requires that nothing is rebuilt if many nodes are down.
func (w *world) loseForAWhile(victims []*machine) {
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(m *machine) bool { return slices.Contains(victims, m) })
	for _, m := range victims {
		defer m.down(m.cutPower)()
	}
	if len(victims) == 1 {
		sleep(rebuildTime / 2)
		return
	}
	sleep(2 * rebuildTime)
	for _, shard := range must(w.status(others)).Shards {
		if shard.Leader == "" || !slices.ContainsFunc(shard.Nodes, func(n health.NodeStatus) bool { return !n.Up }) {
			w.violate("scale", "a shard has no leader without a zone, or was rebuilt: %+v", shard)
		}
	}
}

// whileProbing sends to the shards of the probe that none of the victims leads, and requires that each send is acknowledged soon.
func (w *world) whileProbing(name string, victims []*machine, fail func()) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	for shard, address := range must(w.route(probeTopic)) {
		if slices.ContainsFunc(victims, func(m *machine) bool { return strings.HasPrefix(address, m.ip.String()+":") }) {
			continue
		}
		conn := must(w.dial(ctx, address))
		go func() {
			defer conn.Close()
			for ; ctx.Err() == nil; sleep(probeInterval) {
				began := time.Now()
				err := refused(conn.Call(context.Background(), command(protocol.ReqSendMessage, []byte("probe"), "producerGroup", "probes", "topic", probeTopic,
					"defaultTopic", "TBW102", "defaultTopicQueueNums", 1, "queueId", 0, "sysFlag", 0, "bornTimestamp", began.UnixMilli(), "flag", 0)))
				took := time.Since(began)
				w.Effects[name+": probes"]++
				w.Effects[name+": longest send in ms"] = max(w.Effects[name+": longest send in ms"], int(took.Milliseconds()))
				if err != nil || took > longestPause {
					w.violate("scale", "%s: a send to %s at %s took %s: %v", name, shard, address, took, err)
					return
				}
			}
		}()
	}
	fail()
}

// request calls the HTTP API of a node as the administrator.
func (w *world) request(method, path string, in, out any) error {
	api := &apiclient.Client{Address: w.nodes[0].String(), AccessKey: "root", SecretKey: "the key of a test", Timeout: callTime, Dial: w.outside.dial, AllowPlainSecrets: true}
	return api.Do(context.Background(), method, path, in, out)
}
