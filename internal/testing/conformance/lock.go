package conformance

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// C055: which client owns which queue lock.
func (s suite) TestC055ALockBelongsToOneClient(t *testing.T) {
	_, c := s.start(t, options{})
	require.Equal(t, []int32{0, 1}, c.lock("G", "c1", "T", 0, 1))
	require.Equal(t, []int32{2, 3}, c.lock("G", "c2", "T", 0, 1, 2, 3))
	require.Equal(t, []int32{0, 1}, c.lock("G", "c1", "T", 0, 1, 2), "held, so renewed")
	require.Equal(t, []int32{0, 1, 2}, c.lock("H", "c2", "T", 0, 1, 2), "another group")
	require.Equal(t, []int32{0}, c.lock("G", "c2", "U", 0), "another topic")
	c.unlock("G", "c2", "T", 0)
	require.Empty(t, c.lock("G", "c2", "T", 0), "only the owner unlocks")
	c.unlock("G", "c1", "T", 0)
	require.Equal(t, []int32{0}, c.lock("G", "c2", "T", 0))
	require.Empty(t, c.lock("G", "c1", "T", 0))
	require.Empty(t, c.lock("G", "c1", "T"))
}

// A lock that is not renewed ends.
func (s suite) TestALockEndsWithItsLease(t *testing.T) {
	var clock aheadClock
	_, c := s.start(t, options{broker: clock.set, config: func(c *broker.Config) { c.LockLease = time.Hour }})
	require.Equal(t, []int32{0}, c.lock("G", "c1", "T", 0))
	clock.advance(50 * time.Minute)
	require.Empty(t, c.lock("G", "c2", "T", 0))
	clock.advance(10 * time.Minute)
	require.Equal(t, []int32{0}, c.lock("G", "c2", "T", 0))
	require.Empty(t, c.lock("G", "c1", "T", 0))
}

// C047, C054: a client that says goodbye gives its locks back.
func (s suite) TestC047C054AClientThatLeavesGivesItsLocksBack(t *testing.T) {
	r, one := s.start(t, options{})
	two := r.client()
	one.join("c1", "G", "T")
	require.Equal(t, []int32{0, 1}, one.lock("G", "c1", "T", 0, 1))
	require.Equal(t, []int32{0}, one.lock("H", "c1", "T", 0))
	one.unregister("c1", "", "G")
	eventually(t, func() bool { return len(two.lock("G", "c2", "T", 0, 1)) == 2 }, "they are free")
	require.Empty(t, two.lock("H", "c2", "T", 0), "it has not left this group")
	two.join("c2", "G", "T")
	two.close()
	eventually(t, func() bool { return len(r.b.Clients.Members("G")) == 0 }, "the connection is gone")
	again, three := r.client(), r.client()
	again.unregister("c2", "", "G")
	eventually(t, func() bool { return len(three.lock("G", "c3", "T", 0, 1)) == 2 }, "also over another connection")
}

// C052, C056: who has lost the lock of a queue gets no messages of it and commits nothing.
func (s suite) TestC052C056ALockFencesOtherMembers(t *testing.T) {
	r, old := s.start(t, options{queues: 2})
	now := r.client()
	now.fill("T", 0, 4, "x")
	old.join("c1", "G", "T")
	now.join("c2", "G", "T")
	require.Equal(t, []int32{0}, old.lock("G", "c1", "T", 0))
	requirePulled(t, old.pull("G", "T", 0, 1, asMember(1), committing(1)), pulling.Found, 4, 0, 4)
	now.requireCommitted("G", "T", 0, 1)
	old.unlock("G", "c1", "T", 0)
	require.Equal(t, []int32{0}, now.lock("G", "c2", "T", 0))
	requirePulled(t, old.pull("G", "T", 0, 2, asMember(1), committing(3)), pulling.OffsetOverflowOne, 2, 0, 4)
	old.commit("G", "T", 0, 4)
	now.requireCommitted("G", "T", 0, 1)
	requirePulled(t, old.pull("G", "T", 1, 0, asMember(1)), pulling.NoMessageInQueue, 0, 0, 0)
	requirePulled(t, now.pull("G", "T", 0, 1, asMember(1)), pulling.Found, 4, 0, 4)
	now.commit("G", "T", 0, 4)
	now.requireCommitted("G", "T", 0, 4)
}

// Old clients commit through a connection that has not said whose it is.
func (s suite) TestALockDoesNotFenceTheOwnersOtherConnection(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	vip := r.client()
	c.fill("T", 0, 3, "x")
	c.join("c1", "G", "T")
	require.Equal(t, []int32{0}, vip.lock("G", "c1", "T", 0))
	vip.commit("G", "T", 0, 2)
	c.requireCommitted("G", "T", 0, 2)
}

// Whose lease is over has lost the lock, also while nobody else wants it: it may have hung, and not know.
func (s suite) TestALostLockIsLostUntilItIsTakenAgain(t *testing.T) {
	var clock aheadClock
	r, old := s.start(t, options{queues: 1, broker: clock.set})
	other := r.client()
	other.fill("T", 0, 3, "x")
	old.join("c1", "G", "T")
	other.join("c2", "G", "T")
	require.Equal(t, []int32{0}, old.lock("G", "c1", "T", 0))
	denied := func() {
		t.Helper()
		requirePulled(t, old.pull("G", "T", 0, 0, asMember(1), committing(2)), pulling.OffsetOverflowOne, 0, 0, 3)
		old.commit("G", "T", 0, 2)
		requireRefused(t, old.committed("G", "T", 0).err, refusal.NoOffset)
	}
	clock.advance(time.Minute) // the lease ends
	denied()
	require.Equal(t, []int32{0}, other.lock("G", "c2", "T", 0))
	other.unlock("G", "c2", "T", 0)
	denied()

	waits := old.pullLater("G", "T", 0, 0)
	r.untilWaiting(1)
	require.Equal(t, []int32{0}, old.lock("G", "c1", "T", 0))
	requirePulled(t, wait(t, waits), pulling.Found, 3, 0, 3) // the lock wakes who waits for it
	old.commit("G", "T", 0, 2)
	old.requireCommitted("G", "T", 0, 2)
	old.unlock("G", "c1", "T", 0)
	old.commit("G", "T", 0, 3)
	old.requireCommitted("G", "T", 0, 3) // Java clients give back first, then commit
}

// aheadClock is a clock that runs, and can be set forward.
type aheadClock struct{ by atomic.Int64 }

func (c *aheadClock) now() time.Time          { return time.Now().Add(time.Duration(c.by.Load())) }
func (c *aheadClock) advance(d time.Duration) { c.by.Add(int64(d)) }
func (c *aheadClock) set(o *broker.Options)   { o.Now = c.now }

// Who is at work on a message, and has no network for a moment, keeps its queue: for as long as the lease goes, and no longer.
func (s suite) TestABrokenConnectionKeepsItsLocks(t *testing.T) {
	var clock aheadClock
	r, one := s.start(t, options{queues: 1, broker: clock.set})
	other, two := r.client(), r.client()
	one.mustSend("T", 0, "first", "")
	one.join("c1", "G", "T")
	other.join("c1", "G", "T") // a second connection of the same client
	two.join("c2", "G", "T")
	require.Equal(t, []int32{0}, one.lock("G", "c1", "T", 0))
	for _, c := range []*client{other, one} {
		c.close()
	}
	eventually(t, func() bool { return len(r.b.Clients.Members("G")) == 1 }, "c2 is alone")
	require.Empty(t, two.lock("G", "c2", "T", 0))
	requirePulled(t, two.pull("G", "T", 0, 0, asMember(1)), pulling.OffsetOverflowOne, 0, 0, 1)

	again := r.client()
	again.join("c1", "G", "T")
	require.Equal(t, []int32{0}, again.lock("G", "c1", "T", 0), "it renews at once")
	requirePulled(t, again.pull("G", "T", 0, 0, asMember(1)), pulling.Found, 1, 0, 1)

	r.b.Clients.ExpireClients(time.Now().Add(time.Hour)) // as if nobody had sent a heartbeat for long
	require.Empty(t, r.b.Clients.Members("G"))
	require.Empty(t, two.lock("G", "c2", "T", 0))
	clock.advance(time.Minute)
	require.Equal(t, []int32{0}, two.lock("G", "c2", "T", 0), "the lease is over")

	late := r.client()
	late.join("c1", "G", "T")
	two.unlock("G", "c2", "T", 0)
	requirePulled(t, late.pull("G", "T", 0, 0, asMember(1)), pulling.OffsetOverflowOne, 0, 0, 1)
	late.commit("G", "T", 0, 1)
	requireRefused(t, late.committed("G", "T", 0).err, refusal.NoOffset) // it has lost the lock, and a new connection does not know
}

// After a restart the owner of a queue goes on at once, and others wait for its lease.
func (s suite) TestARestartKeepsLocks(t *testing.T) {
	var clock aheadClock
	r, c := s.start(t, options{broker: clock.set})
	for _, topic := range []string{"T", "Gone"} {
		r.makeTopic(topic, 4)
	}
	for _, group := range []string{"G", "Gone"} {
		c.join("c1", group, "T")
	}
	require.Equal(t, []int32{0, 1, 2, 3}, c.lock("G", "c1", "T", 0, 1, 2, 3))
	require.Equal(t, []int32{0}, c.lock("G", "c1", "Gone", 0))
	require.Equal(t, []int32{0}, c.lock("Gone", "c1", "T", 0))
	c.unlock("G", "c1", "T", 1)
	c.unlock("G", "c1", "T", 2)
	require.Equal(t, []int32{2}, c.lock("G", "c2", "T", 2))
	r.deleteTopic("Gone")
	r.deleteGroup("Gone", false)
	require.Equal(t, []int32{0}, c.lock("Gone", "c9", "T", 0), "the lock has gone with its group")
	r.deleteGroup("Gone", false)

	clock.advance(50 * time.Second)
	two := r.restart()
	two.join("c3", "G", "T")
	require.Equal(t, []int32{1}, two.lock("G", "c3", "T", 0, 1, 2, 3))
	require.Equal(t, []int32{0}, two.lock("G", "c3", "Gone", 0))
	require.Equal(t, []int32{0}, two.lock("Gone", "c3", "T", 0))
	back := r.client()
	back.join("c1", "G", "T")
	require.Equal(t, []int32{0}, back.lock("G", "c1", "T", 0, 1, 2), "the owner renews")
	clock.advance(time.Minute - 10*time.Second)
	require.Empty(t, two.lock("G", "c3", "T", 2, 3), "the leases begin with the start")
	back.unregister("c1", "", "G")
	eventually(t, func() bool { return len(two.lock("G", "c3", "T", 0)) == 1 }, "c1 has left")
	clock.advance(10 * time.Second)
	require.Equal(t, []int32{2, 3}, two.lock("G", "c3", "T", 2, 3))
	require.Empty(t, r.restart().lock("G", "c4", "T", 0, 1, 2, 3))
}

// Who was told that a queue is its own keeps it, whatever happens to the machine.
func (s suite) TestALockIsAsDurableAsAMessage(t *testing.T) {
	r, c := s.start(t, options{queues: 1, crashable: true, shard: func(o *shard.Options) { o.Durability = shard.Sync }})
	require.Equal(t, []int32{0}, c.lock("G", "c1", "T", 0))
	require.Empty(t, r.restartOn(r.fs.CrashClone(vfs.CrashCloneCfg{})).lock("G", "c2", "T", 0))
}

// Older programs do not know of owners: before there is one in the log, the data folder has to say so. A renewal writes nothing.
func (s suite) TestTheFirstLockRaisesTheFormat(t *testing.T) {
	var asked atomic.Int64
	var broken atomic.Bool
	broken.Store(true)
	r, c := s.start(t, options{queues: 2, broker: func(o *broker.Options) {
		o.Raise = func(format int) error {
			require.Equal(t, 2, format)
			if broken.Load() {
				return errors.New("read-only")
			}
			asked.Add(1)
			return nil
		}
	}})
	c.mustSend("T", 0, "x", "")
	before := r.b.Shard().Applied()
	_, err := c.Lock(c.ctx, "G", "c1", queuesOf("T", 0))
	requireRefused(t, err, refusal.Internal, "read-only")
	require.Equal(t, before, r.b.Shard().Applied(), "nothing is written that others would pass over")
	broken.Store(false)
	require.Equal(t, []int32{0}, c.lock("G", "c1", "T", 0))
	require.Equal(t, []int32{1}, c.lock("G", "c1", "T", 1))
	require.Equal(t, int64(1), asked.Load())
	before = r.b.Shard().Applied()
	require.Equal(t, []int32{0, 1}, c.lock("G", "c1", "T", 0, 1))
	require.Equal(t, s.replicated, r.b.Shard().Applied() > before, "only a replicated shard writes renewals")
}
