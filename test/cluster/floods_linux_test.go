//go:build floods

// The files floods*_test.go check and measure limits, breakers and degradation with the official clients. test/floods/run runs them.

package cluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

type attributes = map[string]string

// built returns the path of a program that test/floods/run has built.
func built(name string) string { return filepath.Join(os.Getenv("METAQ_FLOODS"), name) }

// printRow prints a line of a table.
func printRow(name string, cells ...any) {
	fmt.Fprintf(os.Stdout, "%-48s%s\n", name, fmt.Sprintf(strings.Repeat("%16v", len(cells)), cells...))
}

// startServers starts a single server, or three nodes with three shards. The settings are the defaults, and those in FLOODS_SETTINGS.
func startServers(t testing.TB, nodes int, program string, more ...string) group {
	more = slices.Concat([]string{"--set=segment-bytes=1GiB"}, more, strings.Fields(os.Getenv("FLOODS_SETTINGS")))
	g := newGroup(t)[:nodes]
	for _, n := range g {
		n.program = []string{program}
	}
	if nodes > 1 {
		return g.form(nodes, more...)
	}
	g[0].start(more...)
	g[0].awaitReady()
	return g
}

func onOneNodeAndThree[T runner[T]](t T, test func(t T, g group)) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t T) { test(t, startServers(t, nodes, binary)) })
	}
}

// putTopicWith creates or changes a topic, and returns when all shards have it.
func (n *node) putTopicWith(name string, queues int32, a attributes) {
	n.t.Helper()
	n.admin(func(ctx context.Context, c *admin.Client) error {
		return c.PutTopic(ctx, name, admin.TopicConfig{ReadQueues: queues, WriteQueues: queues, Perm: admin.PermRead | admin.PermWrite, Attributes: a})
	})
	n.admin(func(ctx context.Context, c *admin.Client) error {
		shards, err := c.Brokers(ctx)
		if route, _ := c.Route(ctx, name); err == nil && len(route.Brokers) != len(shards) {
			err = fmt.Errorf("topic %s is not on all shards: %+v", name, route)
		}
		return err
	})
}

// startBench starts `metaq bench`. The function that it returns waits for the result, which also lists the errors of the load.
func startBench[Result any](n *node, args string) (wait func() *Result) {
	cmd := command(n.t.Context(), binary, strings.Fields("bench "+args+" --output json --server "+n.address)...)
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	require.NoError(n.t, cmd.Start())
	return func() (result *Result) {
		n.t.Helper()
		err := cmd.Wait()
		require.NoError(n.t, json.Unmarshal(out.Bytes(), &result), "bench %s: %v: %s", args, err, &said)
		return result
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
