//go:build apache

package cluster_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

// processorTime is what a running process has used.
func processorTime(t testing.TB, p *os.Process) (used time.Duration) {
	const tick, firstTimeField = 10 * time.Millisecond, 11
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	require.NoError(t, err)
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, field := range strings.Fields(afterName)[firstTimeField:][:2] {
		ticks, err := strconv.Atoi(field)
		require.NoError(t, err)
		used += time.Duration(ticks) * tick
	}
	return used
}

// BenchmarkImport logs how long the copy of a backlog into a single server takes, how long `metaq bench consume` takes for it, and the processor
// time of each party. The two take turns, because the source gets faster while its JVM compiles.
func BenchmarkImport(b *testing.B) {
	const messages, rounds = 500_000, 5
	s := startSource(b, apache5, sourceLock{}, brokerA)
	s.createTopics(16, "backlog")
	var n *node
	timed := func(args ...string) time.Duration {
		source, destination := processorTime(b, s.brokers[0].cmd.Process), n.server.CPUTime()
		cmd, begun := command(b.Context(), binary, args...), time.Now()
		out, err := cmd.CombinedOutput()
		require.NoError(b, err, "%s", out)
		took := time.Since(begun)
		source, destination = processorTime(b, s.brokers[0].cmd.Process)-source, n.server.CPUTime()-destination
		b.Logf("%v: %v; processor time for each message: source %v, command %v, destination %v", args[:2], took.Round(time.Millisecond),
			source/messages, (cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())/messages, destination/messages)
		return took
	}
	bench := func(args ...string) time.Duration {
		return timed(append(args, "--server", apacheNames, "--topic", "backlog", "--count", fmt.Sprint(messages), "--warm-up", "0s", "--timeout", "1m")...)
	}
	follow := func() time.Duration {
		return timed("import", "rocketmq", "follow", "--from", apacheNames, "--server", n.address, "--until-caught-up", "--rate", "0")
	}
	renew := func() {
		if n != nil {
			n.stop()
		}
		n = newNode(b)
		n.start()
		n.awaitReady()
	}

	renew()
	bench("bench", "produce", "--size", "256", "--batch", "100", "--in-flight", "8")
	s.admin(func(ctx context.Context, a *admin.Client) error {
		var has int64
		stats, err := a.TopicStats(ctx, "backlog")
		for _, q := range stats {
			has += q.Max
		}
		if err == nil && has != messages {
			err = fmt.Errorf("the topic has %d messages", has)
		}
		return err
	})
	for _, header := range []string{"binary", "json"} { // has the JVM compile the pulls of both readers
		bench("bench", "consume", "--group=warming", "--header", header)
	}
	var percents []int
	for range rounds {
		renew()
		read := bench("bench", "consume", "--group=measuring")
		percents = append(percents, int(100*read/follow()))
		var contents struct{ Queues []struct{ End int } }
		require.NoError(b, newAPIClient(b, "").call(b.Context(), n, "GET", "/imports/"+brokerA+"/queues", nil, &contents))
		has := 0
		for _, q := range contents.Queues {
			has += q.End
		}
		require.Equal(b, messages, has)
	}
	b.Logf("the copies have %v %% of the rate of the consumer; with nothing to copy a run takes %v", percents, follow())
	b.ReportMetric(float64(slices.Sorted(slices.Values(percents))[rounds/2])/100, "copy/consume")
}
