//go:build floods

package cluster_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/bench"
)

var (
	quietRounds = flag.Int("quiet.rounds", 3, "how often the quiet topic is measured alone and beside each flood")
	quietTime   = flag.Duration("quiet.time", 6*time.Second, "of each measurement")
	quietOnset  = flag.Duration("quiet.onset", 3*time.Second, "the beginning of a flood, whose latency is shown apart")
)

// The connections are dealt out to the shards.
var floods = []struct{ name, args string }{
	{"synchronous", "--connections 33"},
	{"pipelined", "--connections 3 --in-flight 1024"},
}

func BenchmarkFloodQuiet(b *testing.B) {
	onOneNodeAndThree(b, func(b *testing.B, g group) {
		g[0].putTopicWith("quiet", 4, attributes{"importance": "high"})
		measureQuiet(b, g[0], len(g))
	})
}

func BenchmarkFloodOnApache(b *testing.B) {
	n := &node{t: b, address: os.Getenv("METAQ_APACHE")}
	n.putTopicWith("quiet", 4, nil)
	startBench[bench.ProduceResult](n, "produce --topic warm-up --connections 33 --duration 20s")() // for the JVM's compiler
	measureQuiet(b, n, 1)
}

// measureQuiet sends 100 messages a second, in turns alone and beside a flood. It prints for each flood by which factor the p99 of the
// acknowledgements grows. All figures are medians of the rounds.
func measureQuiet(b *testing.B, n *node, shards int) {
	n.putTopicWith("flood", 4, nil)
	quiet := func(d time.Duration) (p50, p99 float64) {
		r := startBench[bench.ProduceResult](n, fmt.Sprint("produce --topic quiet --rate 100 --warm-up 200ms --connections ", shards, " --duration ", d))()
		require.False(b, r.Failed(), "%+v", r)
		return r.Latency.P50 / 1000, r.Latency.P99 / 1000
	}
	printRow(b.Name()+", ms", "p50 alone", "p99 alone", "p99 at onset", "p50 beside", "p99 beside", "factor", "flood/s", "refused/s")
	for _, f := range floods {
		b.Run(f.name, func(b *testing.B) {
			var columns [8][]float64
			for range *quietRounds {
				alone50, alone99 := quiet(*quietTime)
				flood := startBench[bench.ProduceResult](n, fmt.Sprint("produce --topic flood ", f.args, " --duration ", *quietOnset+*quietTime+time.Second))
				_, onset99 := quiet(*quietOnset)
				p50, p99 := quiet(*quietTime)
				flooded, refused := flood(), 0.0
				for _, count := range flooded.Errors {
					refused += float64(count) / flooded.Seconds
				}
				round := []float64{alone50, alone99, onset99, p50, p99, p99 / alone99, flooded.Rate, refused}
				b.Logf("%.2f", round)
				for i, value := range round {
					columns[i] = append(columns[i], value)
				}
			}
			columns[5] = []float64{median(columns[4]) / median(columns[1])}
			var cells []any
			for _, column := range columns {
				cells = append(cells, fmt.Sprintf("%.2f", median(column)))
			}
			printRow(f.name+" flood", cells...)
		})
	}
}
