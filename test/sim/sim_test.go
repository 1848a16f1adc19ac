// Package sim runs whole clusters on a simulated network, disk and clock. Start it with test/sim/run; see README.md.
package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	firstSeed  = flag.Uint64("seed", 1, "the first seed")
	seconds    = flag.Int("seconds", 1, "play further seeds until so much time is simulated")
	repeats    = flag.Int("repeat", 1, "how many of the seeds are played twice, and compared")
	storySeeds = flag.Int("stories", 1, "how many seeds each story is played with")
	logs       = flag.String("logs", "", "a folder for the log of each seed")
	child      = flag.Bool("child", false, "play one seed in this process (internal)")
)

// usualSeconds is about how much time a seed simulates.
const usualSeconds = 550

func TestClustersKeepWhatTheyAcknowledge(t *testing.T) {
	enter(t, nil, (*world).play)
	total, seed, repeated := newResult(), *firstSeed, 0
	var ahead []func() result // runs that have begun, from seed on
	for ; total.Seconds < *seconds; seed++ {
		for len(ahead) == 0 || len(ahead) < 2*runtime.NumCPU() && total.Seconds+len(ahead)*usualSeconds < *seconds {
			ahead = append(ahead, spawn(t, seed+uint64(len(ahead))))
		}
		var again func() result
		if repeated < *repeats {
			again = spawnShifted(t, seed)
			repeated++
		}
		r := ahead[0]()
		ahead = ahead[1:]
		t.Logf("seed %d: %d s, digest %08x", seed, r.Seconds, r.Digest)
		r.report(t, seed)
		if again != nil && again().Digest != r.Digest {
			t.Errorf("seed %d does not repeat its run", seed)
		}
		total.add(r)
	}
	t.Logf("seeds %d to %d (%d played twice): %d simulated seconds, %d violations\nfaults: %s\neffects: %s\nchecked: %s",
		*firstSeed, seed-1, repeated, total.Seconds, len(total.Violations), list(total.Faults), list(total.Effects), list(total.Checked))
	require.Len(t, total.Faults, len(faults))
	require.Subset(t, slices.Collect(maps.Keys(total.Checked)), append([]string{"service", "readiness", "seek"}, promises...))
}

// promises are the kinds of acknowledgements that the checker knows.
var promises = []string{"message", "deduplicated message", "offset", "timer", "transaction", "topic"}

func TestTheCheckerFindsAPlantedLoss(t *testing.T) {
	enter(t, nil, (*world).playLoss)
	found := strings.Join(spawn(t, 3)().Violations, "\n")
	for _, kind := range promises {
		require.Regexp(t, "(?m)^"+kind+": .* is lost", found)
	}
}

// enter plays a story and exits, if this process was spawned for that.
func enter(t *testing.T, prepare, story func(*world)) {
	if os.Getenv("METAQ_SIM_RUNTIME") == "" {
		t.Skip("needs the deterministic runtime of test/sim/run")
	}
	if !*child {
		return
	}
	memory := uint64(4<<30) * allowance(t.Name(), *firstSeed)
	check(syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: memory, Max: memory})) // a loop that never blocks is never collected
	cryptotest.SetGlobalRandom(t, *firstSeed)
	fixMessageIDs(t)
	runtime.GC() // starts the collector's goroutines
	synctest.Test(t, func(*testing.T) {
		w := newWorld(*firstSeed, prepare)
		story(w)
		w.finish()
	})
}

// spawnShifted is spawn with other addresses in the heap, on which no run may depend.
func spawnShifted(t *testing.T, seed uint64) (wait func() result) {
	return spawnProgram(t, os.Args[0], t.Name(), seed, *with, "PADDING="+strings.Repeat("x", 9000))
}

// allowance is how many times the usual memory and time a seed gets.
func allowance(test string, seed uint64) uint64 {
	if strings.HasPrefix(test, "TestLargeClusters") {
		return 1 + seed/16
	}
	return 1
}

// spawn plays the test's story in a new process, so that no run depends on an earlier one.
func spawn(t *testing.T, seed uint64) (wait func() result) {
	return spawnProgram(t, os.Args[0], t.Name(), seed, *with)
}

// spawnProgram is spawn for any test of any build, with features that the seed has to have, and further variables.
func spawnProgram(t *testing.T, program, test string, seed uint64, features string, variables ...string) (wait func() result) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute*time.Duration(allowance(test, seed)))
	cmd := exec.CommandContext(ctx, program, "-test.run=^"+test+"$", "-child", fmt.Sprint("-seed=", seed), "-with="+features)
	cmd.Env = append(variables, "METAQ_SIM_RUNTIME=linked", "GOMAXPROCS=1", "GOGC=off", "GODEBUG=gcshrinkstackoff=1", "TZ=UTC")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // shows where it spins
	log := must(os.CreateTemp(t.TempDir(), "log"))
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { cancel(); cmd.Process.Kill(); cmd.Wait() })
	return func() (r result) {
		r.forced = features
		err := cmd.Wait()
		out := bytes.TrimSpace(must(os.ReadFile(log.Name())))
		if *logs != "" {
			require.NoError(t, os.WriteFile(fmt.Sprintf("%s/%s-%d.log", *logs, path.Base(t.Name()), seed), out, 0o600))
		}
		if err != nil {
			at := max(0, bytes.Index(out, []byte("\ngoroutine "))-500)
			r.Seconds, r.Violations = usualSeconds, []string{fmt.Sprintf("%v: …%.3000s", err, out[at:])} // so that the test ends
			return r
		}
		require.NoError(t, json.Unmarshal(out[bytes.LastIndexByte(out, '\n')+1:], &r))
		return r
	}
}

// report fails the test if the run had violations.
func (r *result) report(t *testing.T, seed uint64) {
	t.Helper()
	if n := len(r.Violations); n > 0 {
		t.Errorf("%d violations; repeat with: test/sim/run -run %s -seed %d -with %q -logs /tmp\n%s",
			n, t.Name(), seed, r.forced, strings.Join(r.Violations[:min(n, 3)], "\n"))
	}
}

func (r *result) add(o result) {
	r.Seconds, r.Violations = r.Seconds+o.Seconds, append(r.Violations, o.Violations...)
	for _, pair := range [][2]map[string]int{{r.Faults, o.Faults}, {r.Effects, o.Effects}, {r.Checked, o.Checked}} {
		for name, n := range pair[1] {
			pair[0][name] += n
		}
	}
}

func list(counts map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(name, " ", counts[name]))
	}
	return strings.Join(parts, ", ")
}
