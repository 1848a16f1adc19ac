package monitoring

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Tests named after the reports of internal/testing/archtest/testdata/cases.md that no other test of this package proves.

// Two groups that consume the same messages have each their own numbers, and none more than there is.
func TestC166EachGroupHasItsOwnNumbers(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	for range 101 {
		_, err := b.Send(t.Context(), tester, &sending.Request{Topic: []byte("T"), Body: []byte("x"), MaxReconsume: -1})
		require.NoError(t, err)
	}
	left := map[string]int{"One": 0, "Two": 0, "Three": 60}
	for group, lag := range left {
		at := message.QueueOffset(101 - lag)
		_, err := b.Commit(t.Context(), tester, &pulling.CommitRequest{Group: []byte(group), Topic: []byte("T"), Offset: at})
		require.NoError(t, err)
	}
	text := ask(newExporter(b, Config{MaxLags: 10})).Body.String()
	for group, lag := range left {
		require.Contains(t, text, fmt.Sprintf("metaq_group_lag_messages{group=%q,shard=\"broker-a\",topic=\"T\"} %d\n", group, lag))
	}
	require.Contains(t, text, "metaq_log_records_total{shard=\"broker-a\"} 101\n")
}

// What is deleted is not in the next answer, and many groups give no more series than the limit.
func TestC167SeriesGoWithGroupsAndTopics(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	ctx := t.Context()
	e := newExporter(b, Config{MaxLags: 50})
	for i := range 20 {
		topic := fmt.Sprint("T", i)
		require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{Name: topic, ReadQueues: 1, WriteQueues: 1, Perm: 6}))
		for k := range 100 {
			group := fmt.Sprint("G", k)
			require.NoError(t, b.Registry.EnsureGroups(ctx, []string{group}))
			_, err := b.Admin(tester).ResetGroup(ctx, &admin.ResetRequest{Group: group, Topic: topic, Offset: 0})
			require.NoError(t, err)
		}
	}
	series := func() string { return ask(e).Body.String() }
	text := series()
	require.Equal(t, 50, strings.Count(text, "\nmetaq_group_lag_messages{"))
	require.Contains(t, text, "metaq_group_lags_left_out{shard=\"broker-a\"} 1950\n")

	for i := range 20 {
		if i != 7 {
			require.NoError(t, b.Admin(tester).DeleteTopic(ctx, fmt.Sprint("T", i)))
		}
	}
	for k := range 99 {
		require.NoError(t, b.Admin(tester).DeleteGroup(ctx, fmt.Sprint("G", k), true))
	}
	text = series()
	require.Equal(t, 1, strings.Count(text, "\nmetaq_group_lag_messages{"))
	require.Contains(t, text, `metaq_group_lag_messages{group="G99",shard="broker-a",topic="T7"} 0`)
	require.Contains(t, text, "metaq_group_lags_left_out{shard=\"broker-a\"} 0\n")
}

// deaf is the connection of a member that does not mind changes.
type deaf struct{ clients.Peer }

func (deaf) ConsumersChanged(string) {}

// differ connects two members of a group with a topic each, and returns one of them.
func differ(t *testing.T, b *broker.Broker, group string) (last *broker.Caller) {
	for _, topic := range []string{"T", "U"} {
		last = &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic}, Peer: deaf{}}
		err := b.Heartbeat(t.Context(), last, &clients.Heartbeat{ClientID: topic, Consumers: []*clients.Consumer{{Group: group, Subscriptions: []clients.Subscription{{Topic: topic}}}}})
		require.NoError(t, err)
	}
	return last
}

func TestC040MembersThatDifferAreInTheMetrics(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	last := differ(t, b, "G")
	e := newExporter(b, Config{MaxLags: 10})
	require.Contains(t, ask(e).Body.String(), `metaq_group_conflicts{group="G",kind="topics",shard="broker-a"} 1`)
	b.Disconnect(last)
	require.NotContains(t, ask(e).Body.String(), "metaq_group_conflicts{")
}
