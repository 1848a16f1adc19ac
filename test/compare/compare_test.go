package main

import (
	"bufio"
	"encoding/json"
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachLoadRunsOnMetaQ(t *testing.T) {
	dir := t.TempDir()
	metaq, raw := filepath.Join(dir, "metaq"), filepath.Join(dir, "raw.jsonl")
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../..", "-ldflags", "-s -w", "-o", metaq, "./cmd/metaq")
	build.Env = append(os.Environ(), "GOWORK=")
	_, err := output(build)
	require.NoError(t, err)

	o, err := parseFlags([]string{
		"-metaq", metaq, "-json", raw, "-rounds", "1", "-duration", "60ms", "-sustained", "60ms", "-loads", "all", "-window", "16", "-targets", "metaq-async,classic-async,baseline-classic-async",
	})
	require.NoError(t, err)
	c, err := newComparison(o, t.Output())
	require.NoError(t, err)
	c.findPrograms(t.Context())
	var printed, again strings.Builder
	require.NoError(t, c.run(t.Context(), &printed))
	require.Contains(t, printed.String(), "- Baseline is left out: -baseline names no earlier build\n")

	records, err := readRecords(raw)
	require.NoError(t, err)
	for _, l := range loads {
		if l.transacts || l.queues != noQueues { // these need Kafka's or RabbitMQ's client
			continue
		}
		require.Contains(t, printed.String(), "## "+l.title)
		for _, target := range []string{"metaq-async", "classic-async"} {
			list := runsOf(records, l.name, target)
			if (l.keyed || l.headline()) && target == "classic-async" {
				require.Empty(t, list)
				continue
			}
			require.Len(t, list, 1, "%s on %s", l, target)
			require.Positive(t, list[0].ClientCPU, "%s on %s", l, target)
			require.Positive(t, list[0].ServerMiB, "%s on %s", l, target)
			require.Equal(t, l.batch > 0 || l.rate > 0 || l.consume == meanwhile && target == "classic-async", list[0].P50 > 0, "%s on %s", l, target)
		}
	}
	report(&again, records, o.against)
	require.Equal(t, printed.String(), again.String())
}

func TestRatiosAreTakenWithinRounds(t *testing.T) {
	var records []record
	for round, rates := range [][2]float64{{1, 100}, {1000, 500}, {2000, 4000}, {9000, 6000}} { // round 0 is the warm-up
		for i, target := range []string{"metaq-async", "kafka"} {
			records = append(records, record{Round: round, Load: "together-1k", Target: target, measurement: measurement{Rate: rates[i]}})
		}
	}
	records = append(records,
		record{Round: 4, Load: "together-1k", Target: "metaq-async", measurement: measurement{Rate: 4000}},
		record{Round: 4, Load: "together-1k", Target: "kafka", Error: "refused"},
		record{Round: 1, Load: "batches", Target: "classic-async", measurement: measurement{Rate: 1, P999: 5000}},
		record{Round: 1, Load: "batches", Target: "wire", measurement: measurement{Rate: 1, P999: 1000}},
	)
	var printed strings.Builder
	report(&printed, records, "kafka")
	for _, want := range []string{
		"- kafka failed in round 4 of together-1k: refused",
		"| metaq-async | 3,000 (1,000 to 9,000) | 1.50 (0.50 to 2.00) |",
		"| metaq-async to kafka | 1.50 (0.50 to 2.00) | ≥ 1.4, met | 3 |",
		"| Producers and a consumer, 1 KiB | Kafka | 2,000 | 4,000 | 1.50 (0.50 to 2.00) |",
		"| classic-async to wire | 5.00 (5.00 to 5.00) | ≤ 4, missed | 1 |",
	} {
		require.Contains(t, printed.String(), want)
	}
}

func TestAChartShowsTheMedianAndTheRange(t *testing.T) {
	var records []record
	for round, rate := range []float64{50, 200, 400} {
		records = append(records,
			record{Round: round + 1, Load: "together-1k", Target: "kafka-async", measurement: measurement{Rate: rate}},
			record{Round: round + 1, Load: "together-1k", Target: "kafka", measurement: measurement{Rate: 100}})
	}
	dir := t.TempDir()
	require.NoError(t, writeCharts(dir, records))
	require.NoFileExists(t, filepath.Join(dir, "latency.svg"))
	svg, err := os.ReadFile(filepath.Join(dir, "throughput.svg"))
	require.NoError(t, err)
	require.NoError(t, xml.Unmarshal(svg, new(struct{})))
	for _, want := range []string{`<text x="460" y="50" text-anchor="middle">1</text>`, `<rect x="460.0" y="63" width="80.0"`, `d="M380.0 70H620.0"`, ">2.00<"} {
		require.Contains(t, string(svg), want)
	}
}

func TestEveryGoalHasItsTurns(t *testing.T) {
	c, err := newComparison(options{targets: "all", goals: "all", baseline: "earlier"}, t.Output())
	require.NoError(t, err)
	var turns []string
	for _, turn := range c.turns {
		turns = append(turns, turn.load.name+" "+turn.target.name)
	}
	for _, set := range goalSets {
		for _, g := range set.goals {
			require.Subset(t, turns, []string{g.load + " " + g.target, g.load + " " + g.against})
		}
	}
	c, err = newComparison(options{targets: "all", loads: "all"}, t.Output())
	require.NoError(t, err)
	for _, p := range pairs {
		for _, name := range []string{p.target, p.against} {
			require.True(t, slices.ContainsFunc(c.turns, func(t turn) bool { return t.load.name == p.load && t.target.name == name }), "%s on %s", p.load, name)
		}
	}
	_, err = newComparison(options{targets: "kafak", loads: "all"}, t.Output())
	require.ErrorContains(t, err, `unknown target "kafak"`)
}

func TestPerfTestsReportsAreAdded(t *testing.T) {
	line := func(at, confirmed, nacked, received, p99 string) string {
		return "id: test, time " + at + " s, sent: 9 msg/s, confirmed: " + confirmed + " msg/s, nacked: " + nacked + " msg/s, received: " + received +
			" msg/s, min/median/75th/95th/99th consumer latency: 1/20/30/40/" + p99 + " µs, confirm latency: 5/6/7/8/9 µs\n"
	}
	reports := perfTestReports{lines: bufio.NewScanner(strings.NewReader("id: test, starting consumer #0\n" + line("1.000", "1", "0", "1", "9999") +
		line("2.000", "500", "0", "300", "100") + line("4.000", "50", "0", "75", "400") + line("5.000", "1", "0.50", "1", "1") + "Connection reset\n"))}
	_, err := reports.sum(0)
	require.NoError(t, err)
	m, err := reports.sum(3 * time.Second)
	require.NoError(t, err)
	require.Equal(t, measurement{Messages: 450, Rate: 150, P50: 20, P99: 200}, m)
	_, err = reports.sum(time.Second)
	require.ErrorContains(t, err, "refused")
	_, err = reports.sum(time.Second)
	require.ErrorContains(t, err, "Connection reset")
}

func TestAnOrderIsJSONOfItsSize(t *testing.T) {
	for _, body := range (job{options: options{size: 1024, window: 4}, load: load{compressed: true}}).bodies(0) {
		require.Len(t, body, 1024)
		require.True(t, json.Valid(body), "%s", body)
	}
}
