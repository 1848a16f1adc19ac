package conformance

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// The retry topic has as many queues as the group says.
func (s suite) TestC067TheRetryTopicFollowsTheGroup(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeGroup("Three", func(g *entry.Group) { g.RetryQueues = 3 })
	r.makeGroup("None", func(g *entry.Group) { g.RetryQueues = 0 })
	c.join("c1", "Three", "T")
	c.join("c1", "None", "T")
	retry, _ := r.b.Topic("%RETRY%Three")
	require.Equal(t, int32(3), retry.WriteQueues)
	require.True(t, r.hasTopic("%RETRY%None"))
	// C067: more queues for the group are more queues for its retry topic.
	r.makeGroup("Three", func(g *entry.Group) { g.RetryQueues = 5 })
	retry, _ = r.b.Topic("%RETRY%Three")
	require.Equal(t, int32(5), retry.WriteQueues)
	require.Equal(t, int32(5), retry.ReadQueues)
}

// Who comes, who goes, and who changes its subscription is told to all members.
func (s suite) TestMembersAreToldOfChanges(t *testing.T) {
	r, one := s.start(t, options{})
	two := r.client()
	one.join("c1", "G", "T")
	require.Equal(t, "G", wait(t, one.notices))
	two.join("c2", "G", "T")
	require.Equal(t, "G", wait(t, one.notices))
	require.Equal(t, "G", wait(t, two.notices))
	require.Equal(t, []string{"c1", "c2"}, r.b.Clients.MemberIDs("G"))

	two.join("c2", "G", "T") // the same again
	two.beat("c2", consumer("G", subscription("T", "*", 2)))
	two.beat("c2", consumer("G", subscription("T", "TagA", 3)))
	require.Equal(t, "G", wait(t, one.notices), "another expression")
	require.Equal(t, "G", wait(t, two.notices))
	two.beat("c2", consumer("G", subscription("T", "TagA", 3), subscription("U", "*", 3)))
	require.Equal(t, "G", wait(t, one.notices), "another topic")
	require.Equal(t, "G", wait(t, two.notices))

	two.unregister("c2", "", "G")
	require.Equal(t, "G", wait(t, one.notices), "one has left")
	require.Equal(t, []string{"c1"}, r.b.Clients.MemberIDs("G"))
	two.join("c2", "G", "T")
	require.Equal(t, "G", wait(t, one.notices))
	two.close()
	require.Equal(t, "G", wait(t, one.notices), "one is gone")
	eventually(t, func() bool { return len(r.b.Clients.MemberIDs("G")) == 1 }, "one is left")
	require.Empty(t, one.notices)
}

// Broadcast consumers and groups that do not want it are not told.
func (s suite) TestSomeAreNotToldOfChanges(t *testing.T) {
	r, one := s.start(t, options{})
	two := r.client()
	r.makeGroup("Silent", func(g *entry.Group) { g.NotifyIDsChanged = false })
	for i, c := range []*client{one, two} {
		d := consumer("Broad", subscription("T", "*", 1))
		d.Model = clients.Broadcasting
		c.beat(fmt.Sprint("c", i), d, consumer("Silent", subscription("T", "*", 1)), consumer("Loud", subscription("T", "*", 1)))
	}
	require.Equal(t, "Loud", wait(t, one.notices))
	require.Equal(t, "Loud", wait(t, one.notices))
	require.Equal(t, "Loud", wait(t, two.notices))
	one.committed("G", "T", 0) // what was sent before has come
	two.committed("G", "T", 0)
	require.Empty(t, one.notices)
	require.Empty(t, two.notices)
	require.Len(t, r.b.Clients.Members("Broad"), 2)
}

// The newest version of a subscription wins; topics that are not named any more are gone.
func (s suite) TestTheNewestSubscriptionWins(t *testing.T) {
	r, c := s.start(t, options{})
	of := func(topic string) *clients.Subscription {
		return r.b.Clients.Members("G")[0].Consumer.Of([]byte(topic))
	}
	c.beat("c1", consumer("G", subscription("T", "TagA", 5), subscription("U", "*", 5)))
	c.beat("c1", consumer("G", subscription("T", "TagB", 4)))
	require.Equal(t, "TagA", of("T").Expression)
	require.Nil(t, of("U"))
	c.beat("c1", consumer("G", subscription("T", "TagB", 6)))
	require.Equal(t, "TagB", of("T").Expression)
}

// A group that may not be made is no reason to refuse the others of the same client.
func (s suite) TestAHeartbeatGoesOnWithoutAGroupThatMayNotBe(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.AutoCreateGroups = false }})
	r.makeGroup("Known", nil)
	c.beat("c1", consumer("Unknown", subscription("T", "*", 1)), consumer("a.b", subscription("T", "*", 1)), consumer("Known", subscription("T", "*", 1)))
	require.True(t, r.hasTopic("%RETRY%Known"))
	require.False(t, r.hasGroup("Unknown"))
	requireStatus(t, c.pull("Known", "T", 0, 0, asMember(0)), pulling.NoMessageInQueue)
	requireRefused(t, c.pull("Unknown", "T", 0, 0, asMember(0)).err, refusal.GroupNotFound)
}

// Silence for the time of expiry ends a membership; the next heartbeat begins it again.
func (s suite) TestASilentClientExpires(t *testing.T) {
	r, c := s.start(t, options{config: func(c *broker.Config) { c.ClientExpiry = time.Hour }})
	other := r.client()
	c.join("c1", "G", "T")
	other.join("c2", "G", "T")
	require.Equal(t, "G", wait(t, other.notices))
	r.b.Clients.ExpireClients(time.Now().Add(-time.Minute))
	require.Len(t, r.b.Clients.Members("G"), 2)
	r.b.Clients.ExpireClients(time.Now())
	require.Empty(t, r.b.Clients.Members("G"))
	require.Empty(t, r.b.Clients.Producers("CLIENT_INNER_PRODUCER"))
	c.join("c1", "G", "T")
	require.Equal(t, []string{"c1"}, r.b.Clients.MemberIDs("G"))
}

// Old clients have two connections; the id counts once.
func (s suite) TestAClientWithTwoConnectionsIsOneMember(t *testing.T) {
	r, one := s.start(t, options{})
	two := r.client()
	one.join("c1", "G", "T")
	two.join("c1", "G", "T")
	require.Equal(t, []string{"c1"}, r.b.Clients.MemberIDs("G"))
	two.close()
	eventually(t, func() bool { return len(r.b.Clients.Members("G")) == 1 }, "one connection is left")
	require.Equal(t, []string{"c1"}, r.b.Clients.MemberIDs("G"))
}

// Unregistering takes out of the groups it names, and nobody but the client itself may ask.
func (s suite) TestAClientLeavesTheGroupsItNames(t *testing.T) {
	r, c := s.start(t, options{})
	c.beat("c1", consumer("G1", subscription("T", "*", 1)), consumer("G2", subscription("T", "*", 1)))
	if !s.replicated { // there a client has a connection to each node that has led, and unregisters over any
		r.client().unregister("c1", "", "G1")
	}
	require.Len(t, r.b.Clients.Members("G1"), 1)
	c.unregister("c1", "CLIENT_INNER_PRODUCER", "")
	require.Empty(t, r.b.Clients.Producers("CLIENT_INNER_PRODUCER"))
	require.Len(t, r.b.Clients.Members("G1"), 1)
	c.unregister("c1", "", "G1")
	require.Empty(t, r.b.Clients.Members("G1"))
	require.Len(t, r.b.Clients.Members("G2"), 1)
}

func (s suite) TestC013ProducersThatComeAndGoLeaveNothing(t *testing.T) {
	r, _ := s.start(t, options{})
	base := r.b.Gauges()
	for i := range 300 {
		c := r.client()
		c.produce(fmt.Sprint("c", i), fmt.Sprint("P-", i))
		c.close()
	}
	eventually(t, func() bool {
		g := r.b.Gauges()
		return g.Clients == 0 && g.ProducerGroups == 0
	}, "nobody is left")
	g := r.b.Gauges()
	require.Equal(t, [3]int{base.Topics, base.Groups, base.Queues}, [3]int{g.Topics, g.Groups, g.Queues}, "nothing was made for them")
}
