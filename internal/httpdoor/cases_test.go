package httpdoor

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// Tests named after the reports of internal/archtest/testdata/cases.md that no other test of this package proves.

// Two groups that consume the same messages have each their own numbers, and none more than there is.
func TestC166EachGroupHasItsOwnNumbers(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	require.NoError(t, b.PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}, "test"))
	for range 101 {
		_, _, err := b.ColdSend(t.Context(), &broker.SendRequest{Topic: []byte("T"), Body: []byte("x"), MaxReconsume: -1})
		require.NoError(t, err)
	}
	left := map[string]int{"One": 0, "Two": 0, "Three": 60}
	for group, lag := range left {
		at := message.QueueOffset(101 - lag)
		require.NoError(t, b.ColdCommit(t.Context(), &broker.CommitRequest{Group: []byte(group), Topic: []byte("T"), Offset: at}))
	}
	text := ask(newDoor(b, Config{MaxLags: 10}), http.MethodGet, "/metrics").Body.String()
	for group, lag := range left {
		require.Contains(t, text, fmt.Sprintf("metaq_group_lag_messages{group=%q,shard=\"broker-a\",topic=\"T\"} %d\n", group, lag))
	}
	require.Contains(t, text, "metaq_log_records_total{shard=\"broker-a\"} 101\n")
}

// What is deleted is not in the next answer, and many groups cost neither much time nor more series than the limit.
func TestC167SeriesGoWithGroupsAndTopics(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	ctx := t.Context()
	d := newDoor(b, Config{MaxLags: 50})
	for i := range 20 {
		topic := fmt.Sprint("T", i)
		require.NoError(t, b.PutTopic(ctx, entry.Topic{Name: topic, ReadQueues: 1, WriteQueues: 1, Perm: 6}, "test"))
		for k := range 100 {
			group := fmt.Sprint("G", k)
			require.NoError(t, b.EnsureGroups(ctx, []string{group}))
			require.NoError(t, b.ResetOffset(ctx, group, topic, []entry.QueueAt{{Queue: 0, Offset: 0}}, false, "test"))
		}
	}
	series := func() string { return ask(d, http.MethodGet, "/metrics").Body.String() }
	began := time.Now()
	text := series()
	require.Less(t, time.Since(began), 5*time.Second)
	require.Equal(t, 50, strings.Count(text, "\nmetaq_group_lag_messages{"))
	require.Contains(t, text, "metaq_group_lags_left_out{shard=\"broker-a\"} 1950\n")

	for i := range 20 {
		if i != 7 {
			require.NoError(t, b.DeleteTopic(ctx, fmt.Sprint("T", i), "test"))
		}
	}
	for k := range 99 {
		require.NoError(t, b.DeleteGroup(ctx, fmt.Sprint("G", k), true, "test"))
	}
	text = series()
	require.Equal(t, 1, strings.Count(text, "\nmetaq_group_lag_messages{"))
	require.Contains(t, text, `metaq_group_lag_messages{group="G99",shard="broker-a",topic="T7"} 0`)
	require.Contains(t, text, "metaq_group_lags_left_out{shard=\"broker-a\"} 0\n")
}

// deaf is the connection of a member that does not mind changes.
type deaf struct{ broker.Peer }

func (deaf) ConsumersChanged(string) {}

// differ connects two members of a group with a topic each, and returns one of them.
func differ(t *testing.T, b *broker.Broker, group string) (last *broker.Client) {
	for _, topic := range []string{"T", "U"} {
		last = &broker.Client{ID: topic, Peer: deaf{}}
		p := b.NewPass(func() {})
		p.Begin(&shard.Batch{})
		_, err := p.Beat(last, &broker.Heartbeat{Consumers: []*broker.Consumer{{Group: group, Subscriptions: []broker.Subscription{{Topic: topic}}}}})
		p.End()
		require.NoError(t, err)
	}
	return last
}

func TestC040MembersThatDifferAreInTheMetrics(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	last := differ(t, b, "G")
	d := newDoor(b, Config{MaxLags: 10})
	require.Contains(t, ask(d, http.MethodGet, "/metrics").Body.String(), `metaq_group_conflicts{group="G",kind="topics",shard="broker-a"} 1`)
	b.Gone(last)
	require.NotContains(t, ask(d, http.MethodGet, "/metrics").Body.String(), "metaq_group_conflicts{")
}
