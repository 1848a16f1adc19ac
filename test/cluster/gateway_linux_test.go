package cluster_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
)

// TestHTTPSendsNeedNoControlLeader freezes the control shard's leader and two more of five nodes. No other leader can be elected then, so a send that
// waits for one fails. The two remaining nodes are a majority of another shard.
func TestHTTPSendsNeedNoControlLeader(t *testing.T) {
	t.Parallel()
	g := append(newGroup(t), newNode(t), newNode(t)).form(3)
	api := newAPIClient(t, "")
	eventually(t, func() error {
		return api.call(t.Context(), g[0], http.MethodPost, "/topics", object{"name": topic, "queues": 1}, nil)
	})
	shards := g.awaitBalance()
	control, other := shards[0], shards[1]
	require.Len(t, control.Nodes, len(g))
	require.NotEqual(t, control.Leader, other.Leader)
	follower := other.Nodes[slices.IndexFunc(other.Nodes, func(n health.NodeStatus) bool { return n.Address != other.Leader && n.Address != control.Leader })]
	running := group{g.at(follower.Address), g.at(other.Leader)}
	for _, n := range g.without(running[0]).without(running[1]) {
		n.freeze()
	}

	want, took := map[place]string{}, []time.Duration{}
	sendSome := func() {
		for i := range 50 {
			body, begun := fmt.Sprint(httpOnce, "/", len(want)), time.Now()
			sent, err := api.send(t.Context(), running[i%2], topic, "shard="+other.Name, body)
			require.NoError(t, err)
			want[sent.place()], took = body, append(took, time.Since(begun))
		}
	}
	sendSome() // while the frozen node still counts as the leader
	for _, n := range running {
		n.awaitLog("the cluster has no leader")
	}
	sendSome()
	t.Log("sends:", percentiles(took))

	for _, n := range g {
		n.thaw()
	}
	require.Equal(t, want, g.awaitWhole().read(topic))
}
