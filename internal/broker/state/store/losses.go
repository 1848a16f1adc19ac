package store

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/setting"
	"github.com/metaqio/metaq/message"
)

// Loss is the log's record that acknowledged entries may be missing. See [entry.PutLoss].
type Loss struct {
	Position message.Position // where the log ended
	Minutes  int              // until the record is deleted
}

// Losses lists the recorded losses in the order of their positions. It takes the state lock.
func (s *Store) Losses() (losses []Loss) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	for _, v := range s.opts.Shard.Views {
		settings, ok := v.(*setting.View)
		if !ok {
			continue
		}
		for key, value := range settings.All() {
			if at, err := strconv.ParseInt(key.Name, 10, 64); key.Scope == entry.ScopeLoss && err == nil {
				minutes, _ := strconv.Atoi(value) // an unreadable record expires at the next count
				losses = append(losses, Loss{message.Position(at), minutes})
			}
		}
	}
	slices.SortFunc(losses, func(a, b Loss) int { return cmp.Compare(a.Position, b.Position) })
	return losses
}
