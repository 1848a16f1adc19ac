package cluster_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

const lettersPerShard = 5

// letterCounts has the counts of a group's dead letters.
type letterCounts struct{ Count, Resent, Dismissed int }

func TestDeadLettersKeepTheirStatesInAMixedCluster(t *testing.T) {
	withMixableReleases(t, resendInMixedCluster)
}

func resendInMixedCluster(t *testing.T, release string) {
	g, api, total := newGroup(t).running(release).form(len(shardNames)), newAPIClient(t, ""), lettersPerShard*len(shardNames)
	upgrade := func(n *node) {
		n.kill()
		n.program = []string{binary}
		n.start(g.join())
		g.awaitWhole()
	}
	current, previous := g[0], g[2]
	api.makeDeadLetters(current)
	upgrade(current)

	current.lead()
	api.await(current, http.MethodPost, "/dead-letters/http/dismiss", object{"key": "k0"}, nil)
	var job struct{ ID, State string }
	api.await(current, http.MethodPost, "/dead-letters/http/resend", object{"rate": 2}, &job)

	previous.lead() // it continues the resend
	eventually(t, func() error {
		api.await(current, http.MethodGet, "/resends/"+job.ID, nil, &job)
		return errorUnless(job.State == "done", "the resend is "+job.State)
	})
	want := letterCounts{Resent: total - len(shardNames), Dismissed: len(shardNames)}
	api.awaitLetters(current, "?state=all", want)

	upgrade(previous) // its replicas were written by the previous release
	previous.lead()
	api.awaitLetters(current, "?state=all", want)
	var copies page[apiMessage]
	api.await(current, http.MethodGet, "/topics/%25RETRY%25http+orders/messages", nil, &copies)
	bodies := map[string]bool{}
	for _, m := range copies.Items {
		bodies[m.Body] = true
	}
	require.Len(t, bodies, total-len(shardNames))
	require.Len(t, copies.Items, len(bodies))
}

func TestDeadLettersOfAnOlderReleaseAreNewAfterAnUpgrade(t *testing.T) {
	release := released(t, olderVariable)
	t.Parallel()
	g, api := newGroup(t).running(release).form(len(shardNames)), newAPIClient(t, "")
	api.makeDeadLetters(g[0])
	g[0].awaitAnswer("may have been sent again", "message", "resend", "--group", "http", "--from", "earliest", "--dry-run") // a new command
	for _, n := range g {
		n.kill()
	}
	g.running(binary).start()
	api.awaitLetters(g[0], "?state=all", letterCounts{Count: lettersPerShard * len(shardNames)})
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
