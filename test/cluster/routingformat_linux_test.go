package cluster_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// An older node would forward nothing while it leads a shard.
func TestNothingIsBoundBesideAnOlderNode(t *testing.T) {
	release := released(t, mixableVariable)
	t.Parallel()
	g := newGroup(t).running(release).form(2)
	upgrade := func(n *node) {
		n.stop()
		n.program = []string{binary}
		n.start(g.join())
		g.awaitBalance()
	}
	formatOf := func(n *node) int {
		stored, err := daemon.ReadNode(n.path("data"))
		require.NoError(t, err)
		return stored.Format
	}
	old := g.without(g.awaitWhole())[0] // the leader of the control shard has to know the requests
	newer := g.without(old)
	for _, n := range newer {
		upgrade(n)
	}
	n := newer[0]
	n.putStateTopic("orders")
	n.putStateTopic("copies")
	binding := routing.BindRequest{Definition: graph.Definition{Name: "all", From: "orders", To: "copies"}}
	for path, body := range map[string]any{"/bindings": binding, "/exchanges": graph.Exchange{Name: "events", Type: graph.Fanout}} {
		require.ErrorContains(t, n.api().Do(t.Context(), http.MethodPost, path, body, nil), old.address+" reads only up to", path)
	}
	for _, n := range g {
		require.Less(t, formatOf(n), entry.FormatRouting, "the way back is open")
	}

	upgrade(old)
	n.do(http.MethodPost, "/bindings", binding, nil)
	for _, shard := range shardNames[:2] {
		n.sendTo(shard, "orders", shard, 0)
	}
	n.awaitMessages("copies", 2)
	for _, n := range g {
		eventually(t, func() error {
			return errorUnless(formatOf(n) >= entry.FormatRouting, "an older release could open the folder")
		})
	}
}
