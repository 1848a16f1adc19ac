package pulling

import (
	"context"

	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/queue"
)

// TakeOver forgets who reads what, for a replica that begins to lead.
func (s *Service) TakeOver(ctx context.Context) {
	s.readings.forget("", "")
	s.notes.take()
	// With async, a majority may have lost messages in a power cut that this node has not seen.
	if s.folder.Durability == shard.Async || s.before.Load() != nil {
		k := newBefore()
		s.store.Shard.RLock()
		s.store.Queues.Each(func(_ string, q *queue.Queue) {
			if q.End() != 0 {
				k.ends[q] = q.End()
			}
		})
		s.store.Shard.RUnlock()
		s.before.Store(k)
	}
	s.followEnds(ctx)
}
