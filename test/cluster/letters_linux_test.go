package cluster_test

import (
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/operator"
)

const lettersPerShard = 5

// letterCounts has the counts of a group's dead letters. An older release reports all of them in Count.
type letterCounts struct{ Count, Resent, Dismissed int }

func TestDeadLettersKeepTheirStatesInAMixedCluster(t *testing.T) {
	release := os.Getenv("METAQ_SHARDS_BIN")
	if release == "" {
		t.Skip("METAQ_SHARDS_BIN names no build of commit e55e5b8")
	}
	t.Parallel()
	g, api, total := newGroup(t), newAPIClient(t, ""), lettersPerShard*len(shardNames)
	for _, n := range g {
		n.program = []string{release}
	}
	g.form(len(shardNames))
	upgrade := func(n *node) {
		n.kill()
		n.program = []string{binary}
		n.start(g.join())
		g.awaitWhole()
	}
	current, older := g[0], g[2]
	api.makeDeadLetters(current)
	upgrade(current)

	current.lead()
	api.await(current, http.MethodPost, "/dead-letters/http/dismiss", object{"key": "k0"}, nil)
	var job struct{ ID, State, Waiting string }
	api.await(current, http.MethodPost, "/dead-letters/http/resend", object{"rate": 2}, &job)
	awaitJob := func(is func() bool) {
		eventually(t, func() error {
			if api.await(current, http.MethodGet, "/resends/"+job.ID, nil, &job); !is() {
				return fmt.Errorf("the resend is %+v", job)
			}
			return nil
		})
	}

	older.lead()
	api.awaitLetters(current, "", letterCounts{Count: total})
	eventually(t, func() error {
		_, err := operator.Client{Address: current.address, Secret: secret, Shard: shardNames[0]}.MoveLeader(t.Context(), current.address, false)
		return err
	})
	awaitJob(func() bool { return job.Waiting != "" || job.State == "done" })
	older.awaitAnswer("name the topic", "message", "get", "--key", "k1")
	older.awaitAnswer("may have been sent again", "message", "resend", "--group", "http", "--from", "earliest", "--dry-run")

	upgrade(older) // its replicas were written by the older release
	older.lead()
	awaitJob(func() bool { return job.State == "done" })
	api.awaitLetters(current, "?state=all", letterCounts{Resent: total - len(shardNames), Dismissed: len(shardNames)})
	var copies page[apiMessage]
	api.await(current, http.MethodGet, "/topics/%25RETRY%25http+orders/messages", nil, &copies)
	bodies := map[string]bool{}
	for _, m := range copies.Items {
		bodies[m.Body] = true
	}
	require.Len(t, bodies, total-len(shardNames))
	require.Len(t, copies.Items, len(bodies))
}

// await repeats a request until it succeeds: an election may come between at any time.
func (c *apiClient) await(n *node, method, path string, in, out any) {
	n.t.Helper()
	eventually(n.t, func() error { return c.call(n.t.Context(), n, method, path, in, out) })
}

// makeDeadLetters gives the group "http" dead letters with the keys k0, k1 and so on in each shard.
func (c *apiClient) makeDeadLetters(n *node) {
	c.await(n, http.MethodPost, "/topics", object{"name": "orders", "queues": 1}, nil)
	c.await(n, http.MethodPost, "/groups", object{"name": "http", "retry_max": 0}, nil)
	for _, shard := range shardNames {
		for i := range lettersPerShard {
			c.await(n, http.MethodPost, fmt.Sprintf("/topics/orders/messages?key=k%d&shard=%s", i, shard), fmt.Sprint(shard, i), nil)
		}
	}
	eventually(n.t, func() error {
		c.receive(n.t.Context(), n, "orders", "max=32&wait=0s&invisible=1s")
		return c.checkLetters(n, "", letterCounts{Count: lettersPerShard * len(shardNames)})
	})
}

func (c *apiClient) awaitLetters(n *node, query string, want letterCounts) {
	n.t.Helper()
	eventually(n.t, func() error { return c.checkLetters(n, query, want) })
}

func (c *apiClient) checkLetters(n *node, query string, want letterCounts) error {
	var groups page[letterCounts]
	err := c.call(n.t.Context(), n, http.MethodGet, "/dead-letters"+query, nil, &groups)
	if err == nil && (len(groups.Items) != 1 || groups.Items[0] != want) {
		err = fmt.Errorf("the dead letters are %+v, not %+v", groups, want)
	}
	return err
}
