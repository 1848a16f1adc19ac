package sim

import (
	"context"
	"flag"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/test/torture"
)

var (
	tortureSeeds = flag.Int("torture", 1, "how many seeds the workload of test/torture is played with")
	with         = flag.String("with", "", "features or faults that each of those seeds has, by the beginnings of their names, separated by commas")
)

// tortureTime is for how long faults begin in a seed.
const tortureTime = 100 * time.Second

func TestAllFeaturesTogether(t *testing.T) {
	enter(t, forTorture, (*world).playTorture)
	total := torture.NewTotal()
	var ahead []func() result
	for i := range uint64(*tortureSeeds) {
		seed := *firstSeed + i
		for len(ahead) < min(2*runtime.NumCPU(), *tortureSeeds-int(i)) { // a long seed leaves no core idle
			ahead = append(ahead, spawn(t, seed+uint64(len(ahead))))
		}
		var again func() result
		if int(i) < *repeats {
			again = spawnShifted(t, seed)
		}
		r := ahead[0]()
		ahead = ahead[1:]
		r.report(t, seed)
		if r.Torture == nil {
			continue
		}
		t.Logf("seed %d: %d s, history %08x", seed, r.Seconds, r.Torture.Digest)
		total.Add(*r.Torture, time.Duration(r.Seconds)*time.Second)
		if again != nil {
			if second := again(); second.Torture == nil || second.Torture.Digest != r.Torture.Digest {
				t.Errorf("seed %d does not repeat its history", seed)
			}
		}
	}
	if *tortureSeeds >= torture.SeedsToReachAll {
		forceMissedPairs(t, total, *firstSeed+uint64(*tortureSeeds))
	}
	missed := total.Missed(tortured{new(world)}.Faults())
	t.Logf("%s\nnever reached: %q", total, missed)
	if *tortureSeeds >= torture.SeedsToReachAll && len(missed) > 0 {
		t.Errorf("%d features, faults or pairs of a fault and an operation were never reached", len(missed))
	}
	if *tortureSeeds >= torture.SeedsToReachAll {
		require.Empty(t, total.Coverage.Shortfalls())
	}
}

// forceMissedPairs plays further seeds, because a series misses one of the rarest pairs by chance too often to fail for it.
func forceMissedPairs(t *testing.T, total *torture.Total, first uint64) {
	const maxSeeds, atOnce = 100, 2 // not by the number of cores, so that all machines play the same seeds
	for played := 0; played < maxSeeds; played += atOnce {
		pairs := total.MissedPairs(tortured{new(world)}.Faults())
		if len(pairs) == 0 {
			return
		}
		var runs []func() result
		for i := played; i < played+atOnce; i++ {
			runs = append(runs, spawnProgram(t, os.Args[0], t.Name(), first+uint64(i), strings.Join(pairs[i%len(pairs)], ",")))
		}
		for i, wait := range runs {
			r, seed := wait(), first+uint64(played+i)
			r.report(t, seed)
			if r.Torture != nil {
				t.Logf("seed %d with %s: %d s, history %08x", seed, r.forced, r.Seconds, r.Torture.Digest)
				total.Add(*r.Torture, time.Duration(r.Seconds)*time.Second)
			}
		}
	}
}

// TestEachOperationUnderFaults has a seed for those that a few random seeds would miss.
func TestEachOperationUnderFaults(t *testing.T) {
	enter(t, nil, nil)
	for name, c := range map[string]struct {
		seed     uint64
		features string
	}{
		"takeover":            {2, "takeover,XA,delayed,transaction"},
		"switchover":          {3, "switchover,transform"},
		"import":              {6, "import,export"},
		"damage at rest":      {1, "damage at rest,change rules"},
		"damage in use":       {3, "damage in use"},
		"back up and restore": {10, "back up,retention"},
		"archive":             {21, "archive,compression"},
		"long retention":      {4, "long retention,pop,push"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := spawnProgram(t, os.Args[0], "TestAllFeaturesTogether", c.seed, c.features)()
			require.Empty(t, r.Violations, "repeat with: test/sim/run -run AllFeatures -seed %d -with %q -logs /tmp", c.seed, c.features)
			require.Positive(t, r.Torture.Reached[name])
		})
	}
}

func forTorture(w *world) {
	w.idle, w.retention = true, 0
	maps.Copy(w.settings, torture.Settings(*firstSeed))
	if w.settings["snapshot-bytes-per-second"] != "0" {
		// Retries of large messages write up to 300 KiB a second. After a takeover, five nodes share this limit, and each has to copy faster than that.
		w.settings["snapshot-bytes-per-second"] = "2MiB"
	}
	if torture.HasSingleServer(*firstSeed) {
		w.size, w.wanted = 1, 0
	} else if *firstSeed%10 == 8 {
		w.wanted = placement.WideShards + 2 // so that topics lie on some shards only
	}
}

func (w *world) playTorture() {
	report := torture.Run(context.Background(), torture.Options{
		Seed: *firstSeed, Cluster: tortured{w}, Secret: secret, Async: w.async(), Duration: tortureTime, Log: w.logf,
		Archive: "s3://bucket", BucketFaults: w.bucketFaults(), SegmentBytes: segmentBytes, With: strings.FieldsFunc(*with, func(r rune) bool { return r == ',' }),
	})
	w.Torture, w.Violations = &report, append(w.Violations, report.Violations...)
}

// tortured implements [torture.Cluster].
type tortured struct{ w *world }

func (c tortured) Nodes() (addresses []string) {
	for _, m := range c.w.nodes {
		addresses = append(addresses, m.String())
	}
	return addresses
}

func (c tortured) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.w.outside.dial(ctx, network, address)
}

const majorityCut = "power cut of a majority"

// tortureFaults are those that the simulation's own checker does not allow for.
var tortureFaults = []fault{
	{majorityCut, kills | forgets | torture.CutsPower, (*world).cutPowerOfMajority},
	{"clock drift", torture.ShiftsClock, (*world).driftClock},
}

var faultsOfClusters = []string{"partition", "one-way partition", "partial partition", "one-way broken link", "duplication", "replaced disk", majorityCut}

// Faults leaves out the operations, which the workload has itself.
func (c tortured) Faults() (list []torture.Fault) {
	for _, f := range slices.Concat(faults, tortureFaults) {
		single := c.w.size == 1
		if f.name == "moved lead" || f.traits&operation != 0 && f.traits&torture.LosesDisk == 0 || single && slices.Contains(faultsOfClusters, f.name) {
			continue
		}
		if c.w.async() && (f.name == majorityCut || single && f.traits&forgets != 0) {
			f.traits |= torture.LosesData
		}
		list = append(list, torture.Fault{
			Name: f.name, Traits: f.traits, Inject: func(address string) { f.inject(c.w, c.w.node(address)) },
			Shifted: func() time.Duration { return c.w.shifted },
		})
	}
	return list
}

// cutPowerOfMajority spares at most one node of the first one's region, and sometimes the other region.
func (w *world) cutPowerOfMajority(first *machine) {
	var returning sync.WaitGroup
	first.midWrite(func() {
		spared := pick(w, nil, pick(w, w.nodes...))
		regional := slices.ContainsFunc(w.nodes, func(m *machine) bool { return m.region != first.region }) && w.oneIn(2)
		for _, m := range w.nodes {
			if m != spared && (!regional || m.region == first.region) {
				up := m.down(m.cutPower)
				returning.Go(func() { w.hold(); up() })
			}
		}
	})
	returning.Wait()
}

// driftClock lets a clock run up to a fifth too fast or too slow, and then sets it right.
func (w *world) driftClock(m *machine) {
	const tick = 100 * time.Millisecond
	step, ticks := w.between(-tick/5, tick/5), w.between(0, 40*time.Second)/tick
	w.shifted += (step * ticks).Abs()
	for range ticks {
		sleep(tick)
		m.skew += step
	}
	m.skew -= step * ticks
}

func (c tortured) AddNode(region string) string {
	m := c.w.newMachine()
	m.region = region
	c.w.nodes = append(c.w.nodes, m)
	m.start()
	return m.String()
}

func (c tortured) RemoveNode(address string) {
	m := c.w.node(address)
	m.down(m.cutPower)
	c.w.nodes = slices.DeleteFunc(slices.Clone(c.w.nodes), func(o *machine) bool { return o == m })
}

func (c tortured) Restart(address string) {
	m := c.w.node(address)
	m.down(m.terminate)()
}

func (c tortured) Kill(address string) (start func()) {
	m := c.w.node(address)
	return m.down(m.crash)
}

func (c tortured) AllowExit(address string) (end func()) {
	m := c.w.node(address)
	m.mayExit++
	return func() { m.mayExit-- }
}

func (c tortured) Folder(address string) (vfs.FS, string) {
	return c.w.node(address).files, folder
}

func (c tortured) Isolate(addresses []string) (heal func()) {
	links := c.w.across(func(m *machine) bool { return slices.Contains(addresses, m.String()) })
	for _, l := range links {
		l.cut++
	}
	return func() {
		for _, l := range links {
			l.cut--
		}
	}
}

func (c tortured) StartServer(shard string) (address string, stop func()) {
	m := c.w.newMachine()
	m.settings = map[string]string{"shard": shard, "join": "", "region": "", "shards": "0", "cluster-secret": ""}
	m.start()
	return m.String(), func() { m.down(m.crash) }
}
