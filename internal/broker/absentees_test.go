package broker

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// splitGroup is the group G with members of different subscriptions, which read the first queue of T.
type splitGroup struct{ *day }

func withSplitGroup(t *testing.T, test func(t *testing.T, g splitGroup)) {
	synctest.Test(t, func(t *testing.T) {
		g := splitGroup{&day{t: t, rng: rand.New(rand.NewPCG(1, 2)), fs: vfs.NewCrashableMem(), counts: map[string]int{}}}
		g.open()
		defer func() { require.NoError(t, g.b.Close()) }()
		require.NoError(t, g.b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: dayQueues, WriteQueues: dayQueues, Perm: 6}))
		require.NoError(t, g.b.Registry.EnsureGroups(t.Context(), []string{"G"}))
		test(t, g)
	})
}

// subscribe connects a member that wants some tags.
func (g splitGroup) subscribe(tags ...int) *dayMember {
	g.join(&release{tags, []string{"T"}})
	return g.members[len(g.members)-1]
}

// split has two members consume, so that both have offsets.
func (g splitGroup) split(one, other []int) (_, _ *dayMember) {
	a, b := g.subscribe(one...), g.subscribe(other...)
	g.send(0)
	g.drain(a)
	g.drain(b)
	g.wait(time.Minute)
	return a, b
}

func (g splitGroup) send(tags ...int) {
	for _, tag := range tags {
		r := benchSend()
		r.Topic, r.QueueID, r.Body, r.Properties = []byte("T"), 0, fmt.Append(nil, len(g.messages)), fmt.Appendf(nil, "TAGS\x01%d\x02", tag)
		g.messages = append(g.messages, &sent{tag: tag, place: clients.QueueID{Topic: "T"}})
		g.b.mustSend(g.t, &r)
	}
}

// drain has a member consume from its offset to the end, and returns the tags.
func (g splitGroup) drain(m *dayMember) (tags []int) {
	q := &taken{QueueID: clients.QueueID{Topic: "T"}}
	for q.next = m.offset(q.QueueID); q.next < g.b.end("T", 0); q.buffer = nil {
		m.pull(q)
		for _, got := range q.buffer {
			tags = append(tags, got.sent.tag)
		}
		synctest.Wait()
	}
	m.commit(q)
	synctest.Wait()
	return tags
}

// wait lets time pass, with the leader's rounds before and after.
func (g splitGroup) wait(d time.Duration) {
	g.b.Clients.RetireSubgroups(g.t.Context())
	<-time.After(d)
	for range 2 {
		g.b.Clients.RetireSubgroups(g.t.Context())
	}
}

func (g splitGroup) restart() {
	require.NoError(g.t, g.b.Close())
	for _, m := range g.members {
		m.client = nil
	}
	g.open()
}

func (g splitGroup) lost() int64 {
	g.b.store.Shard.RLock()
	defer g.b.store.Shard.RUnlock()
	return g.b.Missed.Of("G", g.b.store.Queues.Topic([]byte("T")).Queues[0], g.b.store.Offsets.Named("G", "T").At(0))
}

func (g splitGroup) isSplit() bool { return g.b.Clients.Role(nil, "G").Split != nil }

// leave disconnects a member, and returns the name of its subgroup.
func (g splitGroup) leave(m *dayMember) string {
	name := g.b.Clients.Role(m.client, "G").Name
	m.leave(true)
	return name
}

func (g splitGroup) offsetOf(name string) message.QueueOffset {
	return g.b.store.Committed(name, "T")[0].Offset
}

const absence = 7 * 24 * time.Hour

func TestASubscriptionThatReturnsInTimeLosesNothing(t *testing.T) {
	withSplitGroup(t, func(t *testing.T, g splitGroup) {
		away, other := g.split([]int{1, 2}, []int{2, 3})
		name := g.leave(away)
		g.send(2, 3, 0)
		require.Equal(t, []int{2, 3}, g.drain(other))
		g.wait(time.Hour)
		require.EqualValues(t, 4, g.offsetOf(name), "it holds nothing that it has not missed")

		g.send(3, 1, 3, 1)
		g.drain(other)
		g.wait(absence / 2)
		require.EqualValues(t, 5, g.offsetOf(name))
		g.restart()
		other.beat()
		g.wait(absence / 3)

		back := g.subscribe(1, 2)
		require.NoError(t, g.b.pulling.DeleteOffsets(t.Context(), g.leave(other), "T", "test"))
		g.wait(time.Hour)
		require.True(t, g.isSplit(), "the offset of the group is beyond its messages")
		require.Equal(t, []int{1, 1}, g.drain(back))
		g.wait(time.Minute)
		require.False(t, g.isSplit())
		require.Zero(t, g.lost())
	})
}

func TestWhatOnlyAnAbsentSubscriptionWantedIsCountedAsLost(t *testing.T) {
	for name, end := range map[string]func(g splitGroup, subgroup string){
		"time": func(g splitGroup, _ string) { g.wait(absence / 2) },
		"deletion": func(g splitGroup, subgroup string) {
			require.NoError(g.t, g.b.pulling.DeleteOffsets(g.t.Context(), subgroup, "T", "test"))
			g.wait(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSplitGroup(t, func(t *testing.T, g splitGroup) {
				away, other := g.split([]int{1, 2}, []int{2, 3})
				subgroup := g.leave(away)
				g.send(1, 2, 3, 1)
				g.drain(other)
				g.wait(absence / 2)
				g.restart()
				g.wait(2 * absence) // the whole group is offline
				other.beat()
				g.send(1, 2)
				g.drain(other)
				g.wait(time.Hour)
				require.Zero(t, g.lost())

				end(g, subgroup)
				require.EqualValues(t, 3, g.lost())
				require.False(t, g.isSplit())
				require.Empty(t, g.b.store.TopicsOf(subgroup))
				g.restart()
				g.wait(time.Hour)
				require.EqualValues(t, 3, g.lost())
			})
		})
	}
}

func TestASubscriptionThatOthersCoverEndsSoon(t *testing.T) {
	withSplitGroup(t, func(t *testing.T, g splitGroup) {
		old, next := g.split([]int{1}, []int{1, 2})
		g.leave(old)
		g.send(1, 2)
		g.drain(next)
		g.wait(11 * time.Minute)
		require.False(t, g.isSplit())
		require.Zero(t, g.lost())
	})
}

func TestAReturnedSubscriptionLeavesNoLagWhereItHasMissedNothing(t *testing.T) {
	withSplitGroup(t, func(t *testing.T, g splitGroup) {
		away, other := g.split([]int{1}, []int{2})
		g.leave(away)
		g.send(2, 2)
		g.drain(other)
		g.wait(time.Hour)
		require.Empty(t, g.drain(g.subscribe(1)))
		other.commit(&taken{QueueID: clients.QueueID{Topic: "T"}, next: 1}) // a seek
		synctest.Wait()
		require.Equal(t, []int{2, 2}, g.drain(other))
		require.EqualValues(t, 3, g.offsetOf("G"))
	})
}

func TestAnAbsentSubscriptionFollowsAReset(t *testing.T) {
	withSplitGroup(t, func(t *testing.T, g splitGroup) {
		away, other := g.split([]int{1}, []int{2})
		name := g.leave(away)
		g.send(1, 1)
		g.drain(other)
		g.wait(time.Hour)
		require.NoError(t, g.b.pulling.ResetOffset(t.Context(), "G", "T", []entry.QueueAt{{Offset: 3}}, true, "test"))
		g.send(2, 2, 1)
		g.drain(other)
		g.wait(time.Hour)
		require.EqualValues(t, 5, g.offsetOf(name))
		g.wait(absence)
		require.EqualValues(t, 1, g.lost())
	})
}

func TestMissedMessagesThatWereDeletedAreCountedAtTheReturn(t *testing.T) {
	withSplitGroup(t, func(t *testing.T, g splitGroup) {
		away, other := g.split([]int{1}, []int{2})
		g.leave(away)
		g.send(1, 2, 1, 1)
		g.drain(other)
		g.wait(time.Hour)
		require.NoError(t, g.b.store.Do(t.Context(), &entry.TrimQueues{Topic: "T", Items: []entry.QueueAt{{Offset: 4}}}))
		g.subscribe(1)
		g.wait(time.Minute)
		require.EqualValues(t, 2, g.lost())
	})
}

func TestWhatAPoppingSubscriptionHasMissedIsCountedAtItsReturn(t *testing.T) {
	withSplitGroup(t, func(t *testing.T, g splitGroup) {
		pop := func(tag string) int {
			r := &popping.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, Invisible: 100 * hour, Expression: []byte(tag)}
			got, err := g.b.Receive(t.Context(), tester, r)
			require.NoError(t, err)
			return len(got.Messages)
		}
		away := g.subscribe(1)
		g.subscribe(2)
		g.send(1)
		require.Equal(t, 1, pop("1"))
		g.leave(away)
		g.send(1, 2, 1, 2)
		require.Equal(t, 2, pop("2"))
		g.wait(time.Hour)
		require.Zero(t, g.lost())
		g.subscribe(1)
		g.wait(time.Minute)
		require.EqualValues(t, 2, g.lost())
	})
}
