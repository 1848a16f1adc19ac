package httpapi_test

import (
	"bufio"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/metaqtest"
)

// node makes requests of one node.
type node struct {
	t testing.TB
	apiclient.Client
}

type object = map[string]any

func call[T any](n node, line string, in any) (out T) {
	n.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	var err error
	until(n.t, "there are leaders", func() bool {
		err = n.Do(n.t.Context(), method, target, in, &out)
		return err == nil || problem.Of(err).Code != "not-leading"
	})
	require.NoError(n.t, err, line)
	return out
}

func list[T any](n node, target string) []T {
	n.t.Helper()
	items, err := apiclient.All[T](n.t.Context(), &n.Client, target, 0)
	require.NoError(n.t, err)
	return items
}

// until waits for a condition, in the test's goroutine.
func until(t testing.TB, what string, is func() bool) {
	t.Helper()
	for began, tick := time.Now(), time.Tick(10*time.Millisecond); !is(); <-tick {
		require.Less(t, time.Since(began), time.Minute, what)
	}
}

// take receives and acknowledges so many messages of topic T for a group.
func (n node) take(group string, count int) {
	until(n.t, "all are received", func() bool {
		for _, d := range call[manage.Page[messaging.Delivery]](n, "POST /topics/T/receive?max=32&wait=1s&invisible=9h&group="+group, nil).Items {
			call[any](n, "POST /topics/T/ack?group="+group, object{"receipts": []string{d.Receipt}})
			count--
		}
		return count <= 0
	})
	require.Zero(n.t, count)
}

func TestAFollowerAnswersForAllShards(t *testing.T) {
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3)
	n := node{t, apiclient.Client{Address: c.Leader("broker-b").Addr()}}
	call[any](n, "POST /topics", object{"name": "T", "queues": 2})
	call[any](n, "POST /groups", object{"name": "G", "retry_max": 0})
	until(t, "all shards have the topic", func() bool { return len(call[manage.Topic](n, "GET /topics/T", nil).Queues) == 6 })
	for key := range strings.FieldsSeq("a b c d e f") { // one for each queue
		call[any](n, "POST /topics/T/messages?key=k&order_key="+key, key)
		call[any](n, "POST /topics/T/messages?delay=99h&order_key="+key, key)
	}
	topics := list[manage.TopicSummary](n, "/topics")
	require.Equal(t, []manage.TopicSummary{{Name: "T", Shards: c.Shards(), Queues: 6, Messages: 6, TopicUsage: topics[0].TopicUsage}}, topics)
	require.Len(t, topics[0].ShardSizes, 3)
	for _, target := range []string{"/topics/T/messages?from=earliest&limit=1", "/topics/T/messages?key=k", "/timers?limit=1", "/groups/G/offsets/T?limit=4"} {
		require.Len(t, list[any](n, target), 6, target)
	}
	for _, m := range list[browse.Message](n, "/topics/T/messages") {
		require.Equal(t, m, call[browse.Message](n, "GET /messages/"+m.OffsetID, nil))
	}
	n.requireDeadLetters(c)
	require.EqualValues(t, 6, call[manage.Moves](n, "POST /groups/G/reset", object{"topic": "T", "to": "earliest"}).Repeated)
	n.take("G", 6)
	n.requireWaking(c)
	n.requireGuards()

	call[any](n, "POST /topics", object{"name": "Homed", "queues": 1, "attributes": object{"shard": "broker-c"}})
	require.Equal(t, "broker-c", call[messaging.Sent](n, "POST /topics/Homed/messages", nil).Shard)
	require.Equal(t, []string{"broker-c"}, call[manage.Topic](n, "GET /topics/Homed", nil).Shards)
	call[any](n, "PATCH /settings", object{"max-topics": "777"})
	require.Contains(t, call[object](n, "POST /cluster/move-leader", object{"shard": "broker-c", "dry_run": true})["outcome"], "would")

	for _, other := range c.Nodes() {
		if other.Addr() != n.Address && other == c.Leader("") {
			other.Kill()
			break
		}
	}
	until(t, "the others answer", func() bool {
		var topic manage.Topic
		return n.Do(t.Context(), "GET", "/topics/T", nil, &topic) == nil && topic.Messages == 9
	})
	require.True(t, slices.ContainsFunc(list[manage.Setting](n, "/settings"), func(s manage.Setting) bool { return s.Value == "777" }))
	require.Len(t, call[health.Status](n, "GET /cluster", nil).Shards, 3)
}

func (n node) requireDeadLetters(c *metaqtest.Cluster) {
	for _, name := range c.Shards() {
		require.Len(n.t, call[manage.Page[any]](n, "POST /topics/T/receive?group=G&max=9&invisible=1h&shard="+name, nil).Items, 2)
		require.EqualValues(n.t, 6, call[manage.Group](n, "GET /groups/G", nil).Lag, "also where it has no offsets yet")
	}
	c.Advance(2 * time.Hour)
	until(n.t, "all are dead", func() bool { return len(list[any](n, "/dead-letters/G?limit=4")) == 6 })
	require.EqualValues(n.t, 6, call[deadletters.Reasons](n, "GET /dead-letters/G/reasons", nil).Reasons[0].Count)
	call[any](n, "POST /dead-letters/G/resend", object{})
	n.take("G", 6)
}

// requireWaking checks that a message in any shard reaches who follows, and who waits.
func (n node) requireWaking(c *metaqtest.Cluster) {
	response, err := http.Get("http://" + n.Address + "/api/v1/topics/T/events?for=2m")
	require.NoError(n.t, err)
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for _, name := range c.Shards() {
		var got manage.Page[messaging.Delivery]
		var waiting errgroup.Group
		waiting.Go(func() error {
			return n.Do(n.t.Context(), "POST", "/topics/T/receive?group=G&wait=20s&invisible=9h", nil, &got)
		})
		sent := call[messaging.Sent](n, "POST /topics/T/messages?shard="+name, nil)
		require.NoError(n.t, waiting.Wait())
		require.Equal(n.t, sent.Ref, got.Items[0].Ref)
		for !strings.Contains(lines.Text(), sent.ID) {
			require.True(n.t, lines.Scan())
		}
	}
}

// requireGuards checks that a request gains nothing by being passed on.
func (n node) requireGuards() {
	for _, name := range []string{"Host", "Origin", "X-Forwarded-For"} {
		r, _ := http.NewRequest(http.MethodDelete, "http://"+n.Address+"/api/v1/topics/T", nil)
		r.Header = http.Header{name: {"shop.test"}, "Metaq-Client": {"127.0.0.1:1"}, "Connection": {"close, Metaq-Client, Metaq-Strange-Host"}}
		r.Host = r.Header.Get("Host")
		response, err := http.DefaultClient.Do(r)
		require.NoError(n.t, err)
		response.Body.Close()
		require.Equal(n.t, http.StatusForbidden, response.StatusCode, name)
	}
}
