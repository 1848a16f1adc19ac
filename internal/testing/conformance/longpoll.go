package conformance

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// untilWaiting waits until so many pulls are parked.
func (r *rig) untilWaiting(n int64) {
	r.t.Helper()
	eventually(r.t, func() bool { return r.b.Info().Waiting == n }, fmt.Sprint(n, " waiting pulls"))
}

// C043: what arrives wakes who waits for it, long before the pull's time ends; nobody else is woken.
func (s suite) TestC043AnArrivalWakesTheWaitingPull(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	r.makeGroup("G", nil)
	producer, bystander := r.client(), r.client()
	other := bystander.pullLater("G", "T", 1, 0)
	r.untilWaiting(1)
	for i := range int64(50) {
		waits := c.pullLater("G", "T", 0, i)
		r.untilWaiting(2)
		producer.mustSend("T", 0, fmt.Sprint(i), "")
		a := wait(t, waits)
		requirePulled(t, a, pulling.Found, i+1, 0, i+1)
		require.Equal(t, []string{fmt.Sprint(i)}, bodies(a.records))
		require.Empty(t, other)
	}
	bystander.close()
	r.untilWaiting(0)
}

// C043: no arrival is missed between looking and parking.
func (s suite) TestC043NoArrivalIsMissedWhileAPullParks(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	producer := r.client()
	r.makeGroup("G", nil)
	for i := range int64(300) {
		waits := c.pullLater("G", "T", 0, i)
		producer.sendLater("T", 0, "x", "")
		requirePulled(t, wait(t, waits), pulling.Found, i+1, 0, i+1)
	}
}

// Many who wait for one queue are all woken.
func (s suite) TestAllWhoWaitForAQueueAreWoken(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	var waits []<-chan pulled
	for i := range 30 {
		group := fmt.Sprint("G", i)
		r.makeGroup(group, nil)
		waits = append(waits, r.client().pullLater(group, "T", 0, 0))
	}
	r.untilWaiting(30)
	c.mustSend("T", 0, "x", "")
	for _, w := range waits {
		requirePulled(t, wait(t, w), pulling.Found, 1, 0, 1)
	}
	require.Zero(t, r.b.Info().Waiting)
}

// Answered with nothing when the time is over.
func (s suite) TestAWaitingPullEndsWithItsTime(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	c.mustSend("T", 0, "x", "")
	r.makeGroup("G", nil)
	short := waitFor(250 * time.Millisecond)
	start := time.Now()
	one, two := c.pullLater("G", "T", 0, 1, short), c.pullLater("G", "T", 1, 0, short)
	a, b := wait(t, one), wait(t, two)
	require.GreaterOrEqual(t, time.Since(start), 250*time.Millisecond)
	requirePulled(t, a, pulling.OffsetOverflowOne, 1, 0, 1)
	requirePulled(t, b, pulling.NoMessageInQueue, 0, 0, 0)
	require.Zero(t, r.b.Info().Waiting)
}

// Only a pull that may find something later waits.
func (s suite) TestOnlyAPullAtTheEndWaits(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	c.mustSend("T", 0, "x", props("TAGS", "TagA"))
	long := waitFor(time.Hour)
	requirePulled(t, c.pull("G", "T", 0, 2, long), pulling.OffsetOverflowBadly, 1, 0, 1)
	requirePulled(t, c.pull("G", "T", 0, -1, long), pulling.OffsetTooSmall, 0, 0, 1)
	requirePulled(t, c.pull("G", "T", 1, 7, long), pulling.NoMessageInQueue, 0, 0, 0)
	requirePulled(t, c.pull("G", "T", 0, 0, long, byTags("TagB")), pulling.NoMatchedMessage, 1, 0, 1)
	for _, ms := range []int{0, -1} {
		requirePulled(t, c.pull("G", "T", 0, 1, waitFor(time.Duration(ms)*time.Millisecond)), pulling.OffsetOverflowOne, 1, 0, 1)
	}
	require.Zero(t, r.b.Info().Waiting)
}

// A filtered consumer is not woken by what it does not want; it learns in the end where to go on.
func (s suite) TestAFilteredPullWaitsForWhatItWants(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	producer := r.client()
	only := byTags("TagA")
	waits := c.pullLater("G", "T", 0, 0, only)
	r.untilWaiting(1)
	for range 5 {
		producer.mustSend("T", 0, "b", props("TAGS", "TagB"))
	}
	require.Empty(t, waits)
	producer.mustSend("T", 0, "a", props("TAGS", "TagA"))
	a := wait(t, waits)
	requirePulled(t, a, pulling.Found, 6, 0, 6)
	require.Equal(t, []string{"a"}, bodies(a.records))
	r.requirePassedOver(c, only, func() { producer.mustSend("T", 0, "b", props("TAGS", "TagB")) })
}

// requirePassedOver checks that a pull of group G at the end of T keeps waiting when send stores a message that the filter excludes, and is told to
// skip the message when its time ends. The pull's time doubles until the send fits into it.
func (r *rig) requirePassedOver(c *client, filter pullOption, send func()) {
	r.t.Helper()
	for pollTimeout := 100 * time.Millisecond; pollTimeout < patience; pollTimeout *= 2 {
		end := r.high("T", 0) + 1
		waits := c.pullLater("G", "T", 0, end-1, filter, waitFor(pollTimeout))
		eventually(r.t, func() bool { return r.b.Info().Waiting == 1 || len(waits) > 0 }, "the pull has arrived")
		send()
		eventually(r.t, func() bool { return r.high("T", 0) == end }, "the message is stored")
		stillWaiting := r.b.Info().Waiting == 1
		a := wait(r.t, waits)
		if stillWaiting {
			requirePulled(r.t, a, pulling.NoMatchedMessage, end, 0, end)
			return
		}
	}
	require.FailNow(r.t, "a message that the filter excludes ends the pull")
}

// What waits is bounded, and that is said with the setting's name.
func (s suite) TestThereIsALimitToWaitingPulls(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxWaiters = 2 }})
	r.makeGroup("G", nil)
	one, two := c.pullLater("G", "T", 0, 0), c.pullLater("G", "T", 0, 0)
	r.untilWaiting(2)
	requireRefused(t, wait(t, c.pullLater("G", "T", 0, 0)).err, refusal.Busy, "[OVERLOAD]system busy", "max-waiters")
	c.mustSend("T", 0, "x", "")
	requireStatus(t, wait(t, one), pulling.Found)
	requireStatus(t, wait(t, two), pulling.Found)
}

// Who is gone waits for nothing.
func (s suite) TestAConnectionThatEndsTakesItsWaitingPullsAlong(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	gone := r.client()
	r.makeGroup("G", nil)
	for range 3 {
		gone.pullLater("G", "T", 0, 0)
	}
	r.untilWaiting(3)
	gone.close()
	r.untilWaiting(0)
	c.mustSend("T", 0, "x", "")
	require.Len(t, c.read("T", 0, 0), 1)
}

// C159, C156: who waits in a topic that is deleted is told; in the next one of that name nothing is left of it.
func (s suite) TestAWaitingPullIsToldThatItsTopicIsDeleted(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	waits := c.pullLater("G", "T", 0, 0)
	r.untilWaiting(1)
	r.deleteTopic("T")
	requireRefused(t, wait(t, waits).err, refusal.TopicNotFound, "deleted")
	r.makeTopic("T", 1)
	waits = c.pullLater("G", "T", 0, 0)
	r.untilWaiting(1)
	c.mustSend("T", 0, "new", "")
	requirePulled(t, wait(t, waits), pulling.Found, 1, 0, 1)
}

// A reset reaches the pulls that wait, at once.
func (s suite) TestAWaitingPullIsToldOfAReset(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	r.makeGroup("Other", nil)
	c.fill("T", 0, 3, "x")
	waits, other := c.pullLater("G", "T", 0, 3), c.pullLater("Other", "T", 0, 3)
	r.untilWaiting(2)
	require.NoError(t, r.reset("G", "T", 0, 1))
	requirePulled(t, wait(t, waits), pulling.OffsetReset, 1, 0, 3)
	require.Empty(t, other)
	requireStatus(t, c.pull("G", "T", 0, 1), pulling.Found) // once is enough
}

// A pull for a group that has to be made first waits like any other.
func (s suite) TestAPullThatMakesItsGroupWaits(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	waits := c.pullLater("New", "T", 0, 0, committing(0))
	r.untilWaiting(1)
	require.True(t, r.hasGroup("New"))
	r.client().mustSend("T", 0, "x", "")
	requirePulled(t, wait(t, waits), pulling.Found, 1, 0, 1)
}

// The group that a pull misses may be there when the pull comes to make it.
func (s suite) TestAPullWaitsThoughAnotherRequestMakesItsGroup(t *testing.T) {
	r, member := s.start(t, options{queues: 1})
	pullers := []*client{r.client(), r.client(), r.client()}
	for i := range 40 {
		group := fmt.Sprint("New", i)
		for _, c := range pullers {
			c.pullLater(group, "T", 0, 0)
		}
		member.join("c", group, "T")
		r.untilWaiting(int64(len(pullers) * (i + 1)))
	}
}

// Connections that have ended leave nothing behind in the broker.
func (s suite) TestManyShortConnectionsLeaveNothingBehind(t *testing.T) {
	r, _ := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	var clients []*client
	for i := range 50 {
		c := r.client()
		c.join(fmt.Sprint("c", i), "G", "T")
		c.pullLater("G", "T", 0, 0)
		clients = append(clients, c)
	}
	r.untilWaiting(50)
	for _, c := range clients {
		c.close()
	}
	r.untilWaiting(0)
	eventually(t, func() bool {
		return len(r.b.Clients.Members("G")) == 0 && len(r.b.Clients.Producers("CLIENT_INNER_PRODUCER")) == 0
	}, "nobody is left")
	require.Empty(t, r.b.Clients.ConsumerGroups())
}
