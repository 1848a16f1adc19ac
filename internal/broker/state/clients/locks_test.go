package clients

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
)

func minuteLocks() *Locks { return newLocks(func() time.Duration { return time.Minute }, time.Now) }

// Leases, to the moment.
func TestLocksEndWithTheirLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := minuteLocks()
		q := []QueueID{{"T", 0}, {"T", 1}}
		take := func(client string, queues []QueueID) []QueueID {
			got, _, _ := l.take("G", client, queues)
			return got
		}
		one, two := &Client{ID: "c1"}, &Client{ID: "c2"}
		require.Equal(t, q, take("c1", q))
		<-time.After(time.Minute - 1)
		require.Empty(t, take("c2", q))
		require.True(t, l.Held("G"))
		require.True(t, l.Denies("G", "T", 0, two))
		require.False(t, l.Denies("G", "T", 0, one))
		require.False(t, l.Denies("G", "T", 0, nil), "who has not said who it is may be the owner")
		require.False(t, l.Denies("G", "T", 2, two))
		require.Equal(t, q[:1], take("c1", q[:1]), "renewed")
		<-time.After(1)
		require.Equal(t, q[1:], take("c2", q))
		require.False(t, l.Denies("G", "T", 1, two))
		require.True(t, l.Denies("G", "T", 1, one))
		<-time.After(2 * time.Minute)
		require.False(t, l.Held("G"))
		require.True(t, l.Denies("G", "T", 1, one), "lost to another client")
		require.True(t, l.Denies("G", "T", 1, two), "lost, though nobody else wants it")
		require.False(t, l.Denies("G", "T", 1, &Client{ID: "c3"}))
		l.expire()
		require.Equal(t, int64(2), l.count.Load())
		<-time.After(lostFor)
		l.expire()
		require.Zero(t, l.count.Load())
		require.Empty(t, l.groups)
	})
}

// Each of many clients in turn takes a lock and lets its lease pass.
func TestWhoHasLostALockIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := minuteLocks()
		q := []QueueID{{"T", 0}}
		name := func(i int) string { return fmt.Sprint("c", i) }
		denied := func(i int) bool { return l.Denies("G", "T", 0, &Client{ID: name(i)}) }
		const clients = maxLost + 4
		for i := range clients {
			got, anew, _ := l.take("G", name(i), q)
			require.Equal(t, [][]QueueID{q, q}, [][]QueueID{got, anew})
			got, anew, _ = l.take("G", name(i), q)
			require.Equal(t, [][]QueueID{q, nil}, [][]QueueID{got, anew}, "renewed")
			<-time.After(time.Minute)
		}
		for i := range clients {
			require.Equal(t, i >= clients-maxLost-1, denied(i), i)
		}
		l.take("G", name(clients-3), q)
		require.False(t, denied(clients-3))
		l.unlock("G", name(clients-3), q)
		require.False(t, denied(clients-3), "it knows that it gave it back")
		require.True(t, denied(clients-2))
		l.release("G", name(clients-2))
		require.False(t, denied(clients-2), "it has left the group")
		l.expire()
		require.True(t, denied(clients-1))
		<-time.After(lostFor)
		l.expire()
		require.Empty(t, l.groups)
	})
}

func TestLocksAreGivenBackByTheirOwner(t *testing.T) {
	l := minuteLocks()
	l.take("G", "c1", []QueueID{{"T", 0}, {"T", 1}})
	l.take("G", "c2", []QueueID{{"T", 0}, {"T", 2}})
	l.take("H", "c2", nil)
	l.unlock("G", "c2", []QueueID{{"T", 0}, {"T", 7}})
	require.Equal(t, int64(3), l.count.Load())
	l.release("G", "c1")
	l.release("G", "c1")
	require.Equal(t, int64(1), l.count.Load())
	l.expire()
	require.True(t, l.Held("G"))
	l.unlock("G", "c2", []QueueID{{"T", 2}})
	require.Zero(t, l.count.Load())
	require.Empty(t, l.groups, "nothing is left of groups")
}

// What the log is told of locks: changes of hands, and who has been silent.
func TestWhatIsStoredOfLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := minuteLocks()
		q := []QueueID{{"T", 0}, {"T", 1}}
		take := func(client string) (stored bool) {
			_, _, stored = l.take("G", client, q)
			return stored
		}
		store := func(ok bool) []entry.Command {
			changes := l.changes()
			l.stored(changes, ok)
			return ownCommands(changes)
		}
		own := func(client string) []entry.Command {
			return []entry.Command{&entry.OwnQueues{Group: "G", Topic: "T", Queues: []int32{0, 1}, Client: client}}
		}
		require.False(t, take("c1"))
		require.Equal(t, own("c1"), store(false))
		require.False(t, take("c1"), "what could not be stored is no renewal")
		require.Equal(t, own("c1"), store(true))
		require.True(t, take("c1"))
		require.Empty(t, store(true), "a renewal")

		<-time.After(time.Minute)
		require.False(t, l.expire(), "it may come back")
		require.True(t, take("c1"))
		<-time.After(2 * time.Minute)
		require.True(t, l.expire())
		require.Equal(t, own(""), store(true), "it has been silent")
		require.True(t, l.Denies("G", "T", 0, &Client{ID: "c1"}), "and has still lost the lock")
		require.False(t, take("c1"))
		require.Equal(t, own("c1"), store(true))

		require.True(t, l.unlock("G", "c1", q))
		require.False(t, take("c2"))
		require.Equal(t, own("c2"), store(true), "both changes are one")
		require.True(t, l.release("G", "c2"))
		require.Equal(t, own(""), store(true))
		require.Empty(t, l.groups)
		require.False(t, l.release("G", "c2"))

		take("c1")
		changes := l.changes()
		l.Gone([]entry.Command{&entry.DeleteTopic{Name: "T"}, &entry.DeleteGroup{Name: "G"}})
		l.stored(changes, true)
		require.Empty(t, l.groups)
		require.Zero(t, l.count.Load())
	})
}

func TestNamesThatNothingHasAreNotLocked(t *testing.T) {
	l := minuteLocks()
	for _, name := range []string{"", "a b", "a\x00b", string(make([]byte, 1000))} {
		got, _, _ := l.take(name, "c1", []QueueID{{"T", 0}})
		require.Empty(t, got)
		got, _, _ = l.take("G", "c1", []QueueID{{name, 0}})
		require.Empty(t, got)
	}
	got, _, _ := l.take("G", string(make([]byte, 1000)), []QueueID{{"T", 0}})
	require.Empty(t, got)
	require.Empty(t, l.groups)
}
