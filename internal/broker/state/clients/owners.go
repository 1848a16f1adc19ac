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

// Who holds the lock of a queue is in the log, so that a restart does not take it away: then the owner renews at once, and others wait for its lease.
// Only changes of hands are written. One goroutine at a time writes all there are, for all who wait, so the log has them in the order in which they
// came to be.

// change is a lock whose holder is to be stored.
type change struct {
	lockID
	client string // empty: nobody
}

// StoreOwners puts into the log which queues have changed hands, and returns when that is stored.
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

// storeOwnersSoon is StoreOwners when nobody waits for it. What cannot be stored now is with the next change, or when locks are looked at again.
func (l *Locks) storeOwnersSoon() {
	l.pool.Go(func() {
		ctx, cancel := context.WithTimeout(l.store.InTerm(context.Background(), l.store.Term()), storingTime)
		defer cancel()
		if err := l.StoreOwners(ctx); err != nil && !errors.Is(err, shard.ErrStopped) && !errors.Is(err, shard.ErrNotLeader) {
			l.store.Log.Warn("whose queues are free could not be stored, and is tried again; after a restart their next consumers would wait for the lease of the last ones", "error", err)
		}
	}, true)
}

// ownCommands says the changes, one command for all queues of a topic that go to the same client.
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

// changes takes what is to be stored.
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

// stored notes that the log knows the changes, or that they are to be stored later.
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
	held := l.groups[group]
	if held == nil {
		held = map[QueueID]*lock{}
		l.groups[group] = held
	}
	held[QueueID{topic, queue}] = &lock{client: client, until: l.now().Add(l.lease()), stored: client}
	l.count.Add(1)
}

// storingTime is more than it may take to store the holders of locks.
const storingTime = 15 * time.Second
