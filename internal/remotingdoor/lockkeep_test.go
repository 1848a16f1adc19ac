package remotingdoor_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
)

// aheadClock is a clock that runs, and can be set forward.
type aheadClock struct{ by atomic.Int64 }

func (c *aheadClock) now() time.Time          { return time.Now().Add(time.Duration(c.by.Load())) }
func (c *aheadClock) advance(d time.Duration) { c.by.Add(int64(d)) }
func (c *aheadClock) set(o *broker.Options)   { o.Now = c.now }

// Who is at work on a message, and has no network for a moment, keeps its queue: for as long as the lease goes, and no longer.
func TestABrokenConnectionKeepsItsLocks(t *testing.T) {
	var clock aheadClock
	r := start(t, rigOptions{broker: clock.set})
	one, other, two := r.client(t), r.client(t), r.client(t)
	one.makeTopic("T", 1)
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
	requirePulled(t, two.pull("G", "T", 0, 0, ext{"sysFlag": 0, "subVersion": 1}), 19, "OFFSET_OVERFLOW_ONE", 0, 0, 1)

	again := r.client(t)
	again.join("c1", "G", "T")
	require.Equal(t, []int32{0}, again.lock("G", "c1", "T", 0), "it renews at once")
	requirePulled(t, again.pull("G", "T", 0, 0, ext{"sysFlag": 0, "subVersion": 1}), 0, "FOUND", 1, 0, 1)

	r.b.Clients.ExpireClients(time.Now().Add(time.Hour)) // as if nobody had sent a heartbeat for long
	require.Empty(t, r.b.Clients.Members("G"))
	require.Empty(t, two.lock("G", "c2", "T", 0))
	clock.advance(time.Minute)
	require.Equal(t, []int32{0}, two.lock("G", "c2", "T", 0), "the lease is over")

	late := r.client(t)
	late.join("c1", "G", "T")
	two.unlock("G", "c2", "T", 0)
	requirePulled(t, late.pull("G", "T", 0, 0, ext{"sysFlag": 0, "subVersion": 1}), 19, "OFFSET_OVERFLOW_ONE", 0, 0, 1)
	require.Equal(t, int32(0), late.commit("G", "T", 0, 1).Code)
	require.Equal(t, int32(22), late.committed("G", "T", 0).Code, "it has lost the lock, and a new connection does not know")
}

// After a restart the owner of a queue goes on at once, and others wait for its lease.
func TestARestartKeepsLocks(t *testing.T) {
	var clock aheadClock
	r := start(t, rigOptions{broker: clock.set})
	c := r.client(t)
	for _, topic := range []string{"T", "Gone"} {
		c.makeTopic(topic, 4)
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
	require.NoError(t, r.b.Admin(tester).DeleteTopic(t.Context(), "Gone"))
	require.NoError(t, r.b.Admin(tester).DeleteGroup(t.Context(), "Gone", false))
	require.Equal(t, []int32{0}, c.lock("Gone", "c9", "T", 0), "the lock has gone with its group")
	require.NoError(t, r.b.Admin(tester).DeleteGroup(t.Context(), "Gone", false))

	clock.advance(50 * time.Second)
	r.restart()
	two := r.client(t)
	two.join("c3", "G", "T")
	require.Equal(t, []int32{1}, two.lock("G", "c3", "T", 0, 1, 2, 3))
	require.Equal(t, []int32{0}, two.lock("G", "c3", "Gone", 0))
	require.Equal(t, []int32{0}, two.lock("Gone", "c3", "T", 0))
	back := r.client(t)
	back.join("c1", "G", "T")
	require.Equal(t, []int32{0}, back.lock("G", "c1", "T", 0, 1, 2), "the owner renews")
	clock.advance(time.Minute - time.Second)
	require.Empty(t, two.lock("G", "c3", "T", 2, 3), "the leases begin with the start")
	back.ok(protocol.ReqUnregisterClient, ext{"clientID": "c1", "consumerGroup": "G"}, nil)
	eventually(t, func() bool { return len(two.lock("G", "c3", "T", 0)) == 1 }, "c1 has left")
	clock.advance(time.Second)
	require.Equal(t, []int32{2, 3}, two.lock("G", "c3", "T", 2, 3))
	r.restart()
	require.Empty(t, r.client(t).lock("G", "c4", "T", 0, 1, 2, 3))
}

// Who was told that a queue is its own keeps it, whatever happens to the machine.
func TestALockIsAsDurableAsAMessage(t *testing.T) {
	r := &rig{t: t, fs: vfs.NewCrashableMem(), opts: rigOptions{shard: func(o *shard.Options) { o.Durability = shard.Sync }}}
	r.open()
	defer func() { r.stop() }()
	c := r.client(t)
	c.makeTopic("T", 1)
	require.Equal(t, []int32{0}, c.lock("G", "c1", "T", 0))
	disk := r.fs.CrashClone(vfs.CrashCloneCfg{})
	r.stop()
	r.fs = disk
	r.open()
	require.Empty(t, r.client(t).lock("G", "c2", "T", 0))
}

// Older programs do not know of owners: before there is one in the log, the data folder has to say so. A renewal writes nothing.
func TestTheFirstLockRaisesTheFormat(t *testing.T) {
	var asked atomic.Int64
	var broken atomic.Bool
	broken.Store(true)
	r := start(t, rigOptions{broker: func(o *broker.Options) {
		o.Raise = func(format int) error {
			require.Equal(t, 2, format)
			if broken.Load() {
				return errors.New("read-only")
			}
			asked.Add(1)
			return nil
		}
	}})
	c := r.client(t)
	c.makeTopic("T", 2)
	c.mustSend("T", 0, "x", "")
	before := r.b.Shard().Applied()
	a := c.call(protocol.ReqLockBatchMq, nil, lockBody("G", "c1", "T", 0))
	require.Equal(t, int32(1), a.Code)
	require.Contains(t, a.Remark, "read-only")
	require.Equal(t, before, r.b.Shard().Applied(), "nothing is written that others would pass over")
	broken.Store(false)
	require.Equal(t, []int32{0}, c.lock("G", "c1", "T", 0))
	require.Equal(t, []int32{1}, c.lock("G", "c1", "T", 1))
	require.Equal(t, int64(1), asked.Load())
	before = r.b.Shard().Applied()
	require.Equal(t, []int32{0, 1}, c.lock("G", "c1", "T", 0, 1))
	require.Equal(t, before, r.b.Shard().Applied())
}
