package clients

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// The owner of each queue lock is stored in the log, so that the lock survives a restart: the owner can renew at once, and other clients
// wait for the lease to expire. Only changes of owner are written. One goroutine at a time writes all pending changes, so the log has them
// in order.

// change is a lock whose new owner has to be stored.
type change struct {
	lockID
	client string // empty: nobody
}

// StoreOwners writes the pending changes of lock owners to the log, and returns when they are stored.
func (l *Locks) StoreOwners(ctx context.Context) error {
	select {
	case l.storing <- struct{}{}:
		defer func() { <-l.storing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := l.store.StillLeads(ctx); err != nil {
		return err
	}
	changes := l.changes()
	if len(changes) == 0 { // somebody else has written ours
		return nil
	}
	err := l.store.Do(ctx, ownCommands(changes)...)
	l.stored(changes, err == nil)
	return err
}

// storeOwnersSoon runs StoreOwners in the background. After a failure, the owners are stored with the next change or the next cleanup of
// the locks.
func (l *Locks) storeOwnersSoon() {
	l.pool.Go(func() {
		ctx, cancel := context.WithTimeout(l.store.InTerm(context.Background(), l.store.Term()), storingTime)
		defer cancel()
		if err := l.StoreOwners(ctx); err != nil && !errors.Is(err, shard.ErrStopped) && !errors.Is(err, shard.ErrNotLeader) {
			l.store.Log.Warn("whose queues are free could not be stored, and is tried again; after a restart their next consumers would wait for the lease of the last ones", "error", err)
		}
	}, true)
}

// ownCommands converts changes into log commands, with one command for all queues of a topic that go to the same client.
func ownCommands(changes []change) (commands []entry.Command) {
	slices.SortFunc(changes, func(x, y change) int {
		return cmp.Or(cmp.Compare(x.group, y.group), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.client, y.client), cmp.Compare(x.Queue, y.Queue))
	})
	var last *entry.OwnQueues
	for _, c := range changes {
		if last == nil || last.Group != c.group || last.Topic != c.Topic || last.Client != c.client {
			last = &entry.OwnQueues{Group: c.group, Topic: c.Topic, Client: c.client}
			commands = append(commands, last)
		}
		last.Queues = append(last.Queues, c.Queue)
	}
	return commands
}

// changes removes and returns the changes of owner that have to be stored.
func (l *Locks) changes() (out []change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for id := range l.changed {
		if k := l.groups[id.group][id.QueueID]; k != nil {
			out = append(out, change{id, k.owner(now, l.lease())})
		}
	}
	clear(l.changed)
	return out
}

// stored marks the changes as stored or, unless ok, as pending again.
func (l *Locks) stored(changes []change, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range changes {
		k := l.groups[c.group][c.QueueID]
		switch {
		case k == nil: // its group or topic is gone
		case ok:
			k.stored = c.client
		default:
			l.changed[c.lockID] = struct{}{}
		}
	}
	for _, c := range changes {
		l.tidy(c.group)
	}
}

// restore takes a lock from the log. Its lease begins now.
func (l *Locks) restore(group, topic string, queue int32, client string) {
	groupLocks := l.groups[group]
	if groupLocks == nil {
		groupLocks = map[QueueID]*lock{}
		l.groups[group] = groupLocks
	}
	groupLocks[QueueID{topic, queue}] = &lock{client: client, until: l.now().Add(l.lease()), stored: client}
	l.count.Add(1)
}

// storingTime is the timeout for storing the owners of locks.
const storingTime = 15 * time.Second
