package sim

import (
	"context"
	"flag"
	"maps"
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/metaqio/metaq/test/torture"
)

var tortureSeeds = flag.Int("torture", 1, "how many seeds the workload of test/torture is played with")

// tortureTime is for how long faults begin in a seed.
const tortureTime = 100 * time.Second

func TestAllFeaturesTogether(t *testing.T) {
	enter(t, forTorture, (*world).playTorture)
	total := torture.NewTotal()
	var ahead []func() result
	for i := range uint64(*tortureSeeds) {
		seed := *firstSeed + i
		for len(ahead) < min(runtime.NumCPU(), *tortureSeeds-int(i)) {
			ahead = append(ahead, spawn(t, seed+uint64(len(ahead))))
		}
		var again func() result
		if int(i) < *repeats {
			again = spawn(t, seed)
		}
		r := ahead[0]()
		ahead = ahead[1:]
		if r.report(t, seed); r.Torture == nil {
			continue
		}
		t.Logf("seed %d: %d s, history %08x", seed, r.Seconds, r.Torture.Digest)
		total.Add(*r.Torture, time.Duration(r.Seconds)*time.Second)
		if again != nil {
			if second := again(); second.Digest != r.Digest || second.Torture == nil || second.Torture.Digest != r.Torture.Digest {
				t.Errorf("seed %d does not repeat its history", seed)
			}
		}
	}
	missed := total.Missed(tortured{}.Faults())
	t.Logf("%s\nnever reached: %q", total, missed)
	if *tortureSeeds >= torture.SeedsToReachAll && len(missed) > 0 {
		t.Errorf("%d features, faults or pairs of a fault and an operation were never reached", len(missed))
	}
}

func forTorture(w *world) {
	w.idle, w.retention = true, 0
	maps.Copy(w.settings, torture.Settings())
}

func (w *world) playTorture() {
	report := torture.Run(context.Background(), torture.Options{
		Seed: *firstSeed, Cluster: tortured{w}, Secret: secret, Async: w.async(), Duration: tortureTime, Log: w.logf,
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

// Faults leaves out the operations, which the workload has itself.
func (c tortured) Faults() (list []torture.Fault) {
	for _, f := range faults {
		if f.name != "moved lead" && (f.traits&operation == 0 || f.traits&torture.LosesDisk != 0) {
			list = append(list, torture.Fault{Name: f.name, Traits: f.traits, Inject: func(address string) { f.inject(c.w, c.w.node(address)) }})
		}
	}
	return list
}

func (c tortured) AddNode() string {
	m := c.w.newMachine()
	c.w.nodes = append(c.w.nodes, m)
	m.start()
	return m.String()
}

func (c tortured) RemoveNode(address string, remove func()) {
	m := c.w.node(address)
	m.leaving = true
	remove()
	m.down(m.cutPower)
	c.w.nodes = slices.DeleteFunc(slices.Clone(c.w.nodes), func(o *machine) bool { return o == m })
}

func (c tortured) Restart(address string) {
	m := c.w.node(address)
	m.down(m.terminate)()
}
