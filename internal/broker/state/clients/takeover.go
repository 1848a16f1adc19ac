package clients

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/storage/view/owner"
)

// TakeOver reloads the locks from the log when a replica becomes leader. The leases restart now, so no lease expires earlier than it would
// have under the previous leader.
func (l *Locks) TakeOver(ctx context.Context, owners *owner.View) error {
	select {
	case l.storing <- struct{}{}:
		defer func() { <-l.storing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	l.store.Shard.RLock()
	defer l.store.Shard.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.groups)
	clear(l.changed)
	l.count.Store(0)
	owners.Each(l.restore)
	return nil
}

// TakeOver resets the table to its state at startup when a replica becomes leader.
func (t *Table) TakeOver() {
	t.ExpireClients(time.Now().Add(time.Hour))
	t.store.Shard.RLock()
	defer t.store.Shard.RUnlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.splits)
	clear(t.retired)
	clear(t.kafkaCommitted)
	t.resumeGroups()
}

// TakeOver gives all senders the same time to reconnect as after a start, when a replica becomes leader.
func (s *Senders) TakeOver() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.conns)
	clear(s.named)
	clear(s.lost)
	s.started, s.inherited = s.store.Now(), s.store.Shard.Applied()
}
