//go:build floods

// The files floods*_test.go check and measure limits, breakers and degradation with the official clients. test/floods/run runs them.

package cluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/metaqio/metaq/client/admin"
)

type attributes = map[string]string

// built returns the path of a program that test/floods/run has built.
func built(name string) string { return filepath.Join(os.Getenv("METAQ_FLOODS"), name) }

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
