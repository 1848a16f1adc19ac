package clients

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func consumerOf(topics int) *Consumer {
	c := &Consumer{Group: "G"}
	for i := range topics {
		c.Subscriptions = append(c.Subscriptions, Subscription{Topic: strconv.Itoa(i), Expression: "*"})
	}
	c.Subscriptions = append(c.Subscriptions, Subscription{Topic: "0", Expression: "duplicate"})
	c.index()
	return c
}

func TestSubscriptionsAreFoundWithAndWithoutAnIndex(t *testing.T) {
	for _, topics := range []int{2, 2 * maxUnindexed} {
		c := consumerOf(topics)
		require.Same(t, &c.Subscriptions[0], c.Of([]byte("0")))
		require.Same(t, &c.Subscriptions[1], c.Of([]byte("1")))
		require.Nil(t, c.Of([]byte("other")))
	}
}

// Comparing two heartbeats looks up each subscription, so both need their index.
func TestARepeatedHeartbeatIsComparedThroughItsIndex(t *testing.T) {
	table, c := newTable(), &Client{ID: "a"}
	require.Equal(t, []string{"G"}, table.beat(c, heartbeatOf(1000)))
	require.Len(t, c.consumers["G"].byTopic, 1000)
	require.Empty(t, table.beat(c, heartbeatOf(1000)))
	require.Len(t, c.consumers["G"].byTopic, 1000)
}

func heartbeatOf(topics int) *Heartbeat {
	n := consumerOf(topics)
	n.Subscriptions = n.Subscriptions[:topics]
	return &Heartbeat{Consumers: []*Consumer{n}}
}

// With a linear search for each subscription, a heartbeat takes more than a minute.
func BenchmarkRepeatedHeartbeat(b *testing.B) {
	table, c, h := newTable(), &Client{ID: "a"}, heartbeatOf(200_000)
	table.beat(c, h)
	for b.Loop() {
		table.beat(c, h)
	}
}
