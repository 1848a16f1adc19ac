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

// Locks says which client may consume a queue of a group in order. A lock is held until its lease is over, or it is given back. Only then does anybody
// else get it: a client whose connection breaks, or that is silent, may still be at work on a message. Whoever does not hold the lock of a locked
// queue gets no messages of it and cannot commit, nor does who has let the lease pass, until it takes the lock again: so a consumer that lost its lock
// without knowing can do no harm. That holds for connections that have said in a heartbeat whose they are: old Java clients commit through a second
// one, which has not.
//
// Leases are in memory. Who holds a lock is in the log too (see owners.go), so that it still does after a restart.
type Locks struct {
	store   *store.Store
	pool    *pool.Pool
	storing chan struct{} // taken by who stores the holders
	lease   func() time.Duration
	now     func() time.Time
	count   atomic.Int64 // of entries, so that the usual case costs nothing
	// confirm has renewals stored too: only the log tells a replica that it still leads, and that nobody else has given the lock away.
	confirm bool

	mu      sync.Mutex // guards the following
	groups  map[string]map[QueueID]*lock
	changed map[lockID]struct{} // those whose holder the log does not know
}

// lockID names a lock.
type lockID struct {
	group string
	QueueID
}

type lock struct {
	client string    // empty: nobody
	until  time.Time // end of the lease, or when it was given back; monotonic
	lost   []string  // clients that let the lease pass, and have not taken the lock since
	stored string    // the holder as the log has it; empty: nobody
}

const (
	// maxLost bounds the memory of a lock that one client after the other loses.
	maxLost = 16
	// lostFor is how long after the end of a lease it is known who has lost the lock.
	lostFor = time.Hour
	// maxLocks bounds the memory: beyond it, queues that nobody has locked yet stay so.
	maxLocks = 1 << 18
)

// OpenLocks makes the locks that the log knows of. Leases go by now; holders that nobody waits for are stored on the pool.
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

// free says whether anybody may take the lock.
func (k *lock) free(now time.Time) bool { return !now.Before(k.until) }

// leave takes the lock from its client, who knows of it.
func (k *lock) leave(now time.Time) {
	if !k.free(now) {
		k.until = now
	}
	k.client = ""
}

// take locks queues for a client, or renews its locks, and returns those it now holds. Those of them that it did not hold are anew. stored says
// that the log knows it, for all of them.
func (l *Locks) take(group, client string, queues []QueueID) (got, anew []QueueID, stored bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	stored = true
	for _, q := range queues {
		k := l.reach(group, q, client)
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

// reach finds a lock, and makes it if it can be one that a client has.
func (l *Locks) reach(group string, q QueueID, client string) *lock {
	held := l.groups[group]
	if k := held[q]; k != nil {
		return k
	}
	if l.count.Load() >= maxLocks || len(client) > maxClient || message.ValidGroup(group) != nil || message.ValidTopic(q.Topic) != nil && message.ValidLight(q.Topic) != nil {
		return nil
	}
	if held == nil {
		held = map[QueueID]*lock{}
		l.groups[group] = held
	}
	held[q] = &lock{}
	l.count.Add(1)
	return held[q]
}

func (k *lock) forget(client string) {
	k.lost = slices.DeleteFunc(k.lost, func(c string) bool { return c == client })
}

// giveBack unlocks queues that the client holds, and says whether the log has to be told.
func (l *Locks) giveBack(group, client string, queues []QueueID) (changed bool) {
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

// release unlocks everything that a client holds in a group, forgets what it has lost, and says whether the log has to be told.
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

// clear makes a lock nobody's, and says whether the log has to be told.
func (l *Locks) clear(group string, q QueueID, k *lock) bool {
	k.leave(l.now())
	if k.stored != "" {
		l.changed[lockID{group, q}] = struct{}{}
	}
	return k.stored != ""
}

// expire forgets locks whose lease has been over for long: their clients may never come again. It says whether the log has to be told something.
func (l *Locks) expire() (changed bool) {
	if l.count.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for group, held := range l.groups {
		for q, k := range held {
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

// owner is who is to have the lock after a restart. A client that has been silent since its lease ended, for as long again, is not waited for.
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
	for group, held := range l.groups {
		for q, k := range held {
			if which(group, q.Topic) {
				*k = lock{}
			}
		}
		l.tidy(group)
	}
}

// tidy removes what says nothing.
func (l *Locks) tidy(group string) {
	held := l.groups[group]
	for q, k := range held {
		if k.client == "" && len(k.lost) == 0 && k.stored == "" {
			delete(held, q)
			l.count.Add(-1)
		}
	}
	if len(held) == 0 {
		delete(l.groups, group)
	}
}

// Held says whether anybody holds a lock in the group.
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

// Holds says whether a client has the lock of a queue.
func (l *Locks) Holds(group, topic string, queue int32, client *Client) bool {
	if l.count.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.groups[group][QueueID{topic, queue}]
	return k != nil && k.client == client.ID && !k.free(l.now())
}

// Denies says whether another client holds the lock of a queue, or this one has lost it.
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

// LockQueues locks queues of a group for a client and returns those that it holds. Its pulls that wait look again: what came while it had no lock did
// not wake them. If the locks are not stored, they have changed hands: the client may hear of them after StoreOwners.
func (l *Locks) LockQueues(tx *store.Tx, group, client string, queues []QueueID) (got []QueueID, stored bool) {
	got, anew, stored := l.take(group, client, queues)
	for _, q := range anew {
		if locked := tx.Find([]byte(q.Topic)).Queue(q.Queue); locked != nil {
			locked.Waiters.NotifyAll()
		}
	}
	return got, stored
}

// UnlockQueues gives back locks that the client holds. Others may have them at once.
func (l *Locks) UnlockQueues(group, client string, queues []QueueID) {
	if l.giveBack(group, client, queues) {
		l.storeOwnersSoon()
	}
}

// Tidy forgets locks whose lease has been over for long.
func (l *Locks) Tidy() {
	if l.expire() {
		l.storeOwnersSoon()
	}
}
