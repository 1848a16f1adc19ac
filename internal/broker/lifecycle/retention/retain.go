package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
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
	var unstored []*entry.RetainTopic
	if before > dropped {
		s.proposed = max(s.proposed, before)
		err := s.storeRetained(ctx, before)
		if errors.Is(err, shard.ErrFull) { // only an entry that begins with DropLog may use the last bytes of the disk
			unstored, err = s.retainedCommands(ctx, before)
			unstored = slices.DeleteFunc(unstored, func(c *entry.RetainTopic) bool { return !c.Retained })
		}
		if err != nil {
			return dropped, err
		}
	}
	if await {
		before = s.awaitArchive(before, dropped)
	}
	if before <= dropped {
		return dropped, nil
	}
	if err := s.trimUnprotected(ctx, s.limitedTopics(nil), before); err != nil && ctx.Err() == nil {
		s.store.Log.Warn("messages that nobody awaits are copied with the awaited ones, and given up later", "error", err)
	}
	return before, s.store.Do(ctx, appendCommands([]entry.Command{&entry.DropLog{Before: before, Reason: why}}, unstored)...)
}

func appendCommands[C entry.Command](dst []entry.Command, commands []C) []entry.Command {
	for _, c := range commands {
		dst = append(dst, c)
	}
	return dst
}

// UpdateRetained brings the log up to date with the attributes of topics and the settings.
func (s *Service) UpdateRetained(ctx context.Context) error {
	s.retaining.Lock()
	defer s.retaining.Unlock()
	return s.storeRetained(ctx, 0)
}

// storeRetained writes the changes. The log is about to be dropped before a position, unless that is 0. REQUIRES: retaining.
func (s *Service) storeRetained(ctx context.Context, before message.Position) error {
	commands, err := s.retainedCommands(ctx, before)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(commands, commandsPerEntry) {
		switch err := s.store.Do(ctx, appendCommands(nil, some)...); {
		case errors.Is(err, shard.ErrOlderMember): // no topic has been promised more than the log
			return nil
		case err != nil:
			return fmt.Errorf("note which topics outlive the log: %w", err)
		}
	}
	return nil
}

// retainedCommands has the changes that are due. A topic that moves to the archive stays retained until that has its copied messages.
// REQUIRES: retaining.
func (s *Service) retainedCommands(ctx context.Context, before message.Position) (commands []*entry.RetainTopic, _ error) {
	changes, protecting, start := s.retainedChanges(before)
	for _, t := range protecting {
		switch {
		case t.Retained():
			if !s.hasProtectedBefore(t, s.proposed) {
				changes = append(changes, &entry.RetainTopic{Topic: t.Name, Start: start})
			}
		case s.hasProtectedBefore(t, before):
			if err := s.allowRetaining(ctx, t.Name); err != nil { // this topic has been promised more than the log
				return nil, fmt.Errorf("keep the awaited messages of topic %s: %w", t.Name, err)
			}
			changes = append(changes, &entry.RetainTopic{Topic: t.Name, Retained: true, Start: start})
		}
	}
	slices.SortFunc(changes, func(a, b *entry.RetainTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	s.moving.Store(false)
	for _, c := range changes {
		if !c.Retained && s.Unarchived != nil {
			first, err := s.Unarchived(c.Topic)
			if err != nil {
				return nil, fmt.Errorf("find what the archive lacks of topic %s: %w", c.Topic, err)
			}
			if first < start {
				s.moving.Store(true)
				continue
			}
		}
		commands = append(commands, c)
	}
	return commands, nil
}

// allowRetaining raises the data format to one whose releases all keep the protected messages of a topic.
func (s *Service) allowRetaining(ctx context.Context, topic string) error {
	if s.policyOf(topic).Keeps {
		return s.store.Allow(entry.KindRetainTopic)
	}
	if err := s.store.RequireFormat(ctx, entry.FormatAwaited); !errors.Is(err, shard.ErrFull) { // then only the followers learn of it later
		return err
	}
	return nil
}

// retainedChanges has a command for each topic whose queues are not as its configuration asks, and the start of the log. If the log is
// about to be dropped before a position, protecting has the topics for which that depends on their protected messages.
func (s *Service) retainedChanges(before message.Position) (changes []*entry.RetainTopic, protecting []*queue.Topic, start message.Position) {
	st := s.store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	limits := s.limitsOfTopics()
	for name := range st.Topics.Names() {
		t, queues, k := st.Topics.Get([]byte(name)), st.Queues.Topic([]byte(name)), limits[name]
		if queues == nil || t.Absent() {
			continue
		}
		var policy holding.Policy
		if queues.Retained() || before > st.Queues.Start() {
			policy = s.holding.PolicyOf(name)
		}
		lasting := t.Compacted() || k.inherited || policy.Keeps && queues.Retained() || st.Config().Outlasts(k.time) && s.retainsLocally(name)
		retained := lasting || policy.Protects() && queues.Retained()
		compacted := t.Compacted() && !queues.Compactable() && !s.hasObjects(name)
		if retained != queues.Retained() || compacted {
			changes = append(changes, &entry.RetainTopic{Topic: name, Retained: retained, Start: st.Queues.Start(), Compacted: compacted})
		} else if policy.Protects() && !lasting && before > st.Queues.Start() {
			protecting = append(protecting, queues)
		}
	}
	return changes, protecting, st.Queues.Start()
}
