//go:build apache

package cluster_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

// TestImportRate logs how long the copy of a backlog into a single server takes, and how long `metaq bench consume` takes for it.
func TestImportRate(t *testing.T) {
	const messages = 500_000
	n := newNode(t)
	n.start()
	n.awaitReady()
	s := startSource(t, apache5, sourceLock{}, brokerA)
	s.createTopics(16, "backlog")
	timed := func(args ...string) time.Duration {
		begun := time.Now()
		out, err := command(t.Context(), binary, args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		took := time.Since(begun)
		load, _ := os.ReadFile("/proc/loadavg") // only for the log
		t.Logf("%v: %v, %.0f messages a second, load %.14s\n%s", args[:3], took.Round(time.Millisecond), messages/took.Seconds(), load, out)
		return took
	}
	bench := func(args ...string) time.Duration {
		return timed(append(args, "--server", apacheNames, "--topic", "backlog", "--count", fmt.Sprint(messages), "--warm-up", "0s", "--timeout", "1m")...)
	}
	holdsAll := func(ctx context.Context, a *admin.Client) error {
		var has int64
		stats, err := a.TopicStats(ctx, "backlog")
		for _, q := range stats {
			has += q.Max
		}
		if err == nil && has != messages {
			err = fmt.Errorf("the topic has %d messages", has)
		}
		return err
	}
	bench("bench", "produce", "--size", "256", "--batch", "100", "--in-flight", "8")
	s.admin(holdsAll)
	for _, header := range []string{"binary", "json"} { // has the JVM compile the pulls of both readers
		bench("bench", "consume", "--group=warming", "--header", header)
	}
	read := bench("bench", "consume", "--group=measuring")
	follow := []string{"import", "rocketmq", "follow", "--from", apacheNames, "--server", n.address, "--until-caught-up", "--rate", "0"}
	copied, idle := timed(follow...), timed(follow...)
	var contents struct{ Queues []struct{ End int } }
	require.NoError(t, newAPIClient(t, "").call(t.Context(), n, "GET", "/imports/"+brokerA+"/queues", nil, &contents))
	has := 0
	for _, q := range contents.Queues {
		has += q.End
	}
	require.Equal(t, messages, has)
	t.Logf("the copy has %.0f %% of the rate of the consumer; with nothing to copy it takes %v", 100*read.Seconds()/copied.Seconds(), idle)
}
