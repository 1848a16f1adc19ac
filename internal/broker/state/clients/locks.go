package clients

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/pool"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/owner"
	"github.com/metaqio/metaq/message"
)

// QueueID names a queue.
type QueueID struct {
	Topic string
	Queue int32
}

// Locks decides which client may consume a queue of a group in order. A client holds a lock until the lease expires or the client unlocks.
// Only then can another client get the lock, because a disconnected or silent client may still be processing a message.
//
// A client that does not hold the lock of a locked queue gets no messages from the queue and cannot commit. The same applies to a client
// whose lease has expired, until it locks the queue again. So a consumer that has lost its lock without noticing can do no harm. This
// applies only to connections that have sent a heartbeat: old Java clients commit through a second connection, which has not.
//
// Leases are in memory. The owner of each lock is also in the log (see owners.go), so that it keeps the lock after a restart.
type Locks struct {
	store   *store.Store
	pool    *pool.Pool
	storing chan struct{} // serializes the storing of lock owners
	lease   func() time.Duration
	now     func() time.Time
	count   atomic.Int64 // of entries, so that the usual case costs nothing
	// confirm also stores renewals. Only a write to the log proves that a replica still leads, and that no other leader has granted the
	// lock.
	confirm bool

	mu      sync.Mutex // guards the following
	groups  map[string]map[QueueID]*lock
	changed map[lockID]struct{} // the locks whose owner is not yet in the log
}

// lockID names a lock.
type lockID struct {
	group string
	QueueID
}

type lock struct {
	client string    // empty: nobody
	until  time.Time // end of the lease, or when it was given back; monotonic
	lost   []string  // clients whose lease has expired, and that have not locked again since
	stored string    // the owner according to the log; empty: nobody
}

const (
	// maxLost limits how many former owners with expired leases a lock remembers.
	maxLost = 16
	// lostFor is how long a lock remembers a former owner after the lease has expired.
	lostFor = time.Hour
	// maxLocks bounds the memory: beyond it, queues that nobody has locked yet stay so.
	maxLocks = 1 << 18
)

// OpenLocks loads the locks from the log. now is the clock for leases. Changes of owner that no request waits for are stored on the
// background pool.
func OpenLocks(st *store.Store, owners *owner.View, background *pool.Pool, now func() time.Time) *Locks {
	l := newLocks(func() time.Duration { return st.Config().LockLease }, now)
	l.store, l.pool, l.storing = st, background, make(chan struct{}, 1)
	l.confirm = st.Replicated()
	owners.Each(l.restore)
	return l
}

func newLocks(lease func() time.Duration, now func() time.Time) *Locks {
	return &Locks{lease: lease, now: now, groups: map[string]map[QueueID]*lock{}, changed: map[lockID]struct{}{}}
}

// free reports whether anybody may take the lock.
func (k *lock) free(now time.Time) bool { return !now.Before(k.until) }

// leave releases the lock with its owner's knowledge.
func (k *lock) leave(now time.Time) {
	if !k.free(now) {
		k.until = now
	}
	k.client = ""
}

// take locks queues for a client, or renews its locks. got is the queues that the client now holds, and anew is the newly acquired ones.
// stored reports whether the log already has the owner of all these locks.
func (l *Locks) take(group, client string, queues []QueueID) (got, anew []QueueID, stored bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	stored = true
	for _, q := range queues {
		k := l.findOrCreate(group, q, client)
		if k == nil {
			continue
		}
		if k.client != client {
			if !k.free(now) {
				continue
			}
			if k.client != "" {
				k.lost = append(k.lost[max(0, len(k.lost)-maxLost+1):], k.client)
			}
			k.client = client
			k.forget(client)
		}
		if k.free(now) {
			anew = append(anew, q)
		}
		k.until = now.Add(l.lease())
		got = append(got, q)
		if k.stored != client || l.confirm {
			l.changed[lockID{group, q}] = struct{}{}
			stored = false
		}
	}
	return got, anew, stored
}

// findOrCreate returns a queue's lock, and creates the lock if the client could own it.
func (l *Locks) findOrCreate(group string, q QueueID, client string) *lock {
	groupLocks := l.groups[group]
	if k := groupLocks[q]; k != nil {
		return k
	}
	if l.count.Load() >= maxLocks || len(client) > maxClient || message.ValidGroup(group) != nil || message.ValidTopic(q.Topic) != nil && message.ValidLight(q.Topic) != nil {
		return nil
	}
	if groupLocks == nil {
		groupLocks = map[QueueID]*lock{}
		l.groups[group] = groupLocks
	}
	groupLocks[q] = &lock{}
	l.count.Add(1)
	return groupLocks[q]
}

func (k *lock) forget(client string) {
	k.lost = slices.DeleteFunc(k.lost, func(c string) bool { return c == client })
}

// unlock releases the client's locks on the queues, and reports whether the change must be stored in the log.
func (l *Locks) unlock(group, client string, queues []QueueID) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, q := range queues {
		if k := l.groups[group][q]; k != nil && k.client == client {
			changed = l.clear(group, q, k) || changed
		}
	}
	l.tidy(group)
	return changed
}

// release releases all of a client's locks in a group, forgets its expired leases, and reports whether the change must be stored in the
// log.
func (l *Locks) release(group, client string) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for q, k := range l.groups[group] {
		if k.client == client {
			changed = l.clear(group, q, k) || changed
		}
		k.forget(client)
	}
	l.tidy(group)
	return changed
}

// clear removes a lock's owner, and reports whether the change must be stored in the log.
func (l *Locks) clear(group string, q QueueID, k *lock) bool {
	k.leave(l.now())
	if k.stored != "" {
		l.changed[lockID{group, q}] = struct{}{}
	}
	return k.stored != ""
}

// expire forgets locks whose lease expired long ago, because their clients may never return. It reports whether a change must be stored in
// the log.
func (l *Locks) expire() (changed bool) {
	if l.count.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for group, groupLocks := range l.groups {
		for q, k := range groupLocks {
			if k.free(now.Add(-lostFor)) {
				k.leave(now)
				k.lost = nil
			}
			if k.stored != "" && k.stored != k.owner(now, l.lease()) {
				l.changed[lockID{group, q}] = struct{}{}
			}
		}
		l.tidy(group)
	}
	return len(l.changed) > 0
}

// owner returns the client that should own the lock after a restart. A client that has been silent for a further lease period after its
// lease expired no longer counts.
func (k *lock) owner(now time.Time, lease time.Duration) string {
	if k.free(now.Add(-lease)) {
		return ""
	}
	return k.client
}

// Gone drops the locks of topics and groups that commands delete. The log has forgotten them too.
func (l *Locks) Gone(commands []entry.Command) {
	for _, c := range commands {
		switch c := c.(type) {
		case *entry.DeleteTopic:
			l.drop(func(_, topic string) bool { return topic == c.Name })
		case *entry.DeleteGroup:
			l.drop(func(group, _ string) bool { return group == c.Name })
		}
	}
}

func (l *Locks) drop(which func(group, topic string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for group, groupLocks := range l.groups {
		for q, k := range groupLocks {
			if which(group, q.Topic) {
				*k = lock{}
			}
		}
		l.tidy(group)
	}
}

// tidy removes a group's lock entries that no longer carry any information.
func (l *Locks) tidy(group string) {
	groupLocks := l.groups[group]
	for q, k := range groupLocks {
		if k.client == "" && len(k.lost) == 0 && k.stored == "" {
			delete(groupLocks, q)
			l.count.Add(-1)
		}
	}
	if len(groupLocks) == 0 {
		delete(l.groups, group)
	}
}

// Held reports whether anybody holds a lock in the group.
func (l *Locks) Held(group string) bool {
	if l.count.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for _, k := range l.groups[group] {
		if !k.free(now) {
			return true
		}
	}
	return false
}

// Holds reports whether a client has the lock of a queue.
func (l *Locks) Holds(group, topic string, queue int32, client *Client) bool {
	if l.count.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.groups[group][QueueID{topic, queue}]
	return k != nil && k.client == client.ID && !k.free(l.now())
}

// Denies reports whether another client holds the lock of a queue, or this one has lost it.
func (l *Locks) Denies(group, topic string, queue int32, client *Client) bool {
	if l.count.Load() == 0 || client == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.groups[group][QueueID{topic, queue}]
	if k == nil {
		return false
	}
	free := k.free(l.now())
	if k.client == client.ID {
		return free
	}
	return !free || slices.Contains(k.lost, client.ID)
}

// LockQueues locks queues of a group for a client, and returns the queues that the client holds. It wakes the client's waiting pulls, which
// ignored messages while the client had no lock. If stored is false, an owner has changed, and the caller must call StoreOwners before it
// responds.
func (l *Locks) LockQueues(tx *store.Tx, group, client string, queues []QueueID) (got []QueueID, stored bool) {
	got, anew, stored := l.take(group, client, queues)
	for _, q := range anew {
		if locked := tx.Find([]byte(q.Topic)).Queue(q.Queue); locked != nil {
			locked.Waiters.NotifyAll()
		}
	}
	return got, stored
}

// UnlockQueues releases locks that the client holds. Other clients may acquire the locks at once.
func (l *Locks) UnlockQueues(group, client string, queues []QueueID) {
	if l.unlock(group, client, queues) {
		l.storeOwnersSoon()
	}
}

// Tidy forgets locks whose lease has been over for long.
func (l *Locks) Tidy() {
	if l.expire() {
		l.storeOwnersSoon()
	}
}
