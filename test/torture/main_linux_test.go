//go:build torture

package torture_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/test/torture"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Int("seeds", 1, "how many seeds are played")
	duration  = flag.Duration("time", 30*time.Second, "for how long faults begin in each seed")
	with      = flag.String("with", "", "features or faults that each seed has, by the beginnings of their names, separated by commas")
	logs      = flag.String("logs", "", "a folder for the history and the nodes' logs of each seed")
)

const (
	secret       = "the secret of a cluster under test"
	segmentBytes = 1 << 20
)

// TestOnProcesses needs namespaces of its own: start it with test/torture/run.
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
			levels := c.sampleLevels()
			report := torture.Run(t.Context(), torture.Options{
				Seed: seed, Cluster: c, Secret: secret, Async: c.settings["durability"] == "async", Duration: *duration, Log: c.historyLog(),
				Archive: t.TempDir(), SegmentBytes: segmentBytes, With: strings.FieldsFunc(*with, func(r rune) bool { return r == ',' }), Upgrade: c.program != os.Getenv("METAQ_BIN"), Java: c.startJava(),
			})
			total.Add(report, time.Since(began).Round(time.Second))
			if report.Violations != nil {
				t.Errorf("the same features and faults run with: test/torture/run -seed %d -time %s -with %q -logs /tmp\n%s",
					seed, *duration, *with, strings.Join(report.Violations, "\n"))
			}
			c.checkLogs()
			checkLevels(t, levels(), report.Reached["retention"] > 0)
		})
	}
	t.Log(total)
}
