//go:build floods

package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/bench"
)

var (
	costRounds = flag.Int("cost.rounds", 18, "how often each server gets each load")
	costTurn   = flag.Duration("cost.turn", 500*time.Millisecond, "of a load that sends")
)

// costLoads are those of `metaq bench suite`.
var costLoads = []struct{ name, args string }{
	{"sync", "produce --connections 64"},
	{"pipelined", "produce --connections 4 --in-flight 1024"},
	{"pipelined-1k", "produce --connections 4 --in-flight 1024 --size 1024"},
	{"batches", "produce --connections 4 --batch 32"},
	{"pulls-32", "consume --to-end"},
	{"pops-32", "consume --to-end --pop"},
	{"pulls-1000", "consume --to-end --pull 1000"},
	{"end-to-end", "e2e --rate 1000"},
}

// BenchmarkFloodCost lets three servers take turns under each load: the release before limits, this one, and this one with limits on topic and group that
// are not reached. It prints the ratios with two standard errors.
func BenchmarkFloodCost(b *testing.B) {
	far := attributes{"limit.messages": "100000000", "limit.bytes": "100GiB"}
	servers := []struct {
		name, program string
		limits        attributes
	}{{"e55e5b8", built("previous/metaq"), nil}, {"no limit", binary, nil}, {"limit not reached", binary, far}}
	printRow("Medians, and ratios to e55e5b8", "messages/s", "server µs each", "ratio of rates", "ratio of µs")
	for _, load := range costLoads {
		b.Run(load.name, func(b *testing.B) {
			var rates, costs [3][]float64
			var nodes [3]*node
			for round := range *costRounds {
				order := func(place int) int { return (round + place*(1+round/3%2)) % len(nodes) } // all six orders
				for place := range nodes {
					i := order(place)
					if round%2 == 0 { // two processes of one program differ too, by the memory and the disk blocks that they get
						nodes[i] = renewForCost(b, nodes[i], servers[i].program, load.args, servers[i].limits)
					}
				}
				for place := range nodes {
					i := order(place)
					rate, cost := nodes[i].turn(load.args, servers[i].limits)
					rates[i], costs[i] = append(rates[i], rate), append(costs[i], cost)
				}
			}
			for i, s := range servers {
				rate, rateError := meanRatio(rates[i], rates[0])
				cost, costError := meanRatio(costs[i], costs[0])
				printRow(load.name+", "+s.name, int(median(rates[i])), fmt.Sprintf("%.2f", median(costs[i])),
					fmt.Sprintf("%.2f ± %.2f", rate, rateError), fmt.Sprintf("%.2f ± %.2f", cost, costError))
			}
		})
	}
}

// renewForCost replaces a server, which may be nil, by one that is warm.
func renewForCost(t testing.TB, old *node, program, args string, limits attributes) *node {
	if old != nil {
		old.kill()
		require.NoError(t, os.RemoveAll(old.path("data")))
	}
	n := startServers(t, 1, program)[0]
	n.putTopicWith(topic, 16, limits)
	if strings.HasPrefix(args, "consume") {
		startBench[bench.ProduceResult](n, "produce --connections 4 --in-flight 1024 --count 200000 --topic "+topic)()
	}
	n.turn(args, limits)
	return n
}

// turn runs a load, and returns its rate and the microseconds of the server's processor time for each message.
func (n *node) turn(args string, limits attributes) (rate, cost float64) {
	group := fmt.Sprint("readers-", time.Now().UnixNano()) // a group pops each message once
	if !strings.HasPrefix(args, "produce") {
		n.admin(func(ctx context.Context, a *admin.Client) error {
			return a.PutGroup(ctx, group, admin.GroupConfig{ConsumeEnable: true, FromMinEnable: true, RetryQueues: 1, RetryMaxTimes: 16, Attributes: limits})
		})
		args += " --group " + group
	}
	args += " --topic " + topic
	timed := fmt.Sprint(args, " --duration ", *costTurn)
	var messages int64
	before := n.processorTime()
	switch command, _, _ := strings.Cut(args, " "); command {
	case "produce":
		r := startBench[bench.ProduceResult](n, timed)()
		require.False(n.t, r.Failed(), "%+v", r)
		rate, messages = r.Rate, r.Total
	case "consume":
		r := startBench[bench.ConsumeResult](n, args)()
		require.False(n.t, r.Failed(), "%+v", r)
		rate, messages = r.Rate, r.Total
	default:
		r := startBench[bench.E2EResult](n, timed)()
		require.False(n.t, r.Failed(), "%+v %+v", r.Produce, r.Consume)
		rate, messages = r.Consume.Rate, r.Produce.Total
	}
	return rate, float64((n.processorTime() - before).Microseconds()) / float64(messages)
}

// meanRatio returns the geometric mean of the ratios of pairs, and two standard errors.
func meanRatio(values, references []float64) (mean, twoErrors float64) {
	var sum, squares float64
	for i, value := range values {
		ratio := math.Log(value / references[i])
		sum, squares = sum+ratio, squares+ratio*ratio
	}
	n := float64(len(values))
	mean = math.Exp(sum / n)
	return mean, 2 * mean * math.Sqrt((squares-sum*sum/n)/(n-1)/n)
}
