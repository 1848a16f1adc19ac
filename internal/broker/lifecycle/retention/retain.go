package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The leader says in the log which topics are retained, since that depends on its settings, and all replicas have to agree.

// commandsPerEntry bounds an entry that has a command for each of many topics.
const commandsPerEntry = 256

// dropLog deletes the log between two positions, except for the messages of retained topics, and returns the log's new start. With await,
// it keeps the segments that are not yet archived.
func (s *Service) dropLog(ctx context.Context, dropped, before message.Position, why string, await bool) (message.Position, error) {
	s.retaining.Lock() // the archive is not waited for on behalf of a retained topic, so none may cease to be that meanwhile
	defer s.retaining.Unlock()
	if before > dropped {
		if err := s.storeRetained(ctx); err != nil {
			return dropped, err
		}
	}
	if await {
		before = s.awaitArchive(before, dropped)
	}
	if before <= dropped {
		return dropped, nil
	}
	return before, s.store.Do(ctx, &entry.DropLog{Before: before, Reason: why})
}

// UpdateRetained brings the log up to date with the attributes of topics and the settings.
func (s *Service) UpdateRetained(ctx context.Context) error {
	s.retaining.Lock()
	defer s.retaining.Unlock()
	return s.storeRetained(ctx)
}

// storeRetained writes the changes. A topic that moves to the archive stays retained until that has its copied messages. REQUIRES: retaining.
func (s *Service) storeRetained(ctx context.Context) error {
	changes, start := s.retainedChanges()
	var commands []entry.Command
	s.moving.Store(false)
	for _, c := range changes {
		if !c.Retained && s.Unarchived != nil {
			first, err := s.Unarchived(c.Topic)
			if err != nil {
				return fmt.Errorf("find what the archive lacks of topic %s: %w", c.Topic, err)
			}
			if first < start {
				s.moving.Store(true)
				continue
			}
		}
		commands = append(commands, c)
	}
	for some := range slices.Chunk(commands, commandsPerEntry) {
		switch err := s.store.Do(ctx, some...); {
		case errors.Is(err, shard.ErrOlderMember): // no topic has been promised more than the log
			return nil
		case err != nil:
			return fmt.Errorf("note which topics outlive the log: %w", err)
		}
	}
	return nil
}

// retainedChanges has a command for each topic whose queues are not as its configuration asks, and the start of the log.
func (s *Service) retainedChanges() (changes []*entry.RetainTopic, start message.Position) {
	st := s.store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	limits := s.limitsOfTopics()
	for name := range st.Topics.Names() {
		t, queues, k := st.Topics.Get([]byte(name)), st.Queues.Topic([]byte(name)), limits[name]
		if queues == nil || t.Absent() {
			continue
		}
		retained := t.Compacted() || k.inherited || st.Config().Outlasts(k.time) && s.retainsLocally(name)
		compacted := t.Compacted() && !queues.Compactable() && !s.hasObjects(name)
		if retained != queues.Retained() || compacted {
			changes = append(changes, &entry.RetainTopic{Topic: name, Retained: retained, Start: st.Queues.Start(), Compacted: compacted})
		}
	}
	slices.SortFunc(changes, func(a, b *entry.RetainTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	return changes, st.Queues.Start()
}
