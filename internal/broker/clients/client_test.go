package clients

import (
	"strconv"
	"testing"
	"time"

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

// A linear search for each of these subscriptions takes more than a minute.
func TestARepeatedHeartbeatTakesLinearTime(t *testing.T) {
	table, c := newTable(), &Client{ID: "a"}
	beat := func() []string {
		n := consumerOf(200_000)
		n.Subscriptions = n.Subscriptions[:200_000]
		return table.beat(c, &Heartbeat{Consumers: []*Consumer{n}})
	}
	require.Equal(t, []string{"G"}, beat())
	began := time.Now()
	require.Empty(t, beat())
	require.Less(t, time.Since(began), 15*time.Second)
}
