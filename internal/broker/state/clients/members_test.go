package clients

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A client is found by its id as long as it has a producer, by its last heartbeat.
func TestWhoIsGivenAReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable()
		one, two := &Client{ID: "c"}, &Client{ID: "c"}
		beat := func(c *Client, producers ...string) {
			<-time.After(time.Second)
			table.beat(c, &Heartbeat{Producers: producers, Consumers: []*Consumer{{Group: "G"}}})
		}
		beat(one)
		require.Nil(t, table.Requester("c"), "it does not produce")
		beat(one, "P", "Q")
		require.Same(t, one, table.Requester("c"))
		beat(two, "P")
		require.Same(t, two, table.Requester("c"))
		beat(one, "P")
		require.Same(t, one, table.Requester("c"))
		table.leave(one, "P", "", false)
		require.Same(t, one, table.Requester("c"), "it has another producer")
		table.leave(one, "Q", "", false)
		require.Same(t, two, table.Requester("c"))
		require.Nil(t, table.Requester("C"))
		table.leave(two, "", "", true)
		require.Nil(t, table.Requester("c"))
		table.leave(one, "", "", true)
		require.Empty(t, table.producersByID)
	})
}

func TestNobodyGetsTheRepliesOfAnotherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable()
		join := func(user string) *Client {
			<-time.After(time.Second)
			c := &Client{ID: "c"}
			c.identity.Store(&Identity{User: user})
			table.beat(c, &Heartbeat{Producers: []string{"P"}})
			return c
		}
		shop := join("shop")
		join("thief")
		join("")
		require.Same(t, shop, table.Requester("c"))
		again := join("shop")
		require.Same(t, again, table.Requester("c"))
	})
}
