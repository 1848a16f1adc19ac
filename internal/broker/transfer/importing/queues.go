package importing

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// cursors is a shard's table of its queues' cursors, by TOPIC/QUEUE. The key sealedKey ends the copy. Part of the on-disk format.
const (
	cursors   = records.Table[cursor]("import-cursors")
	sealedKey = "sealed"
)

// cursor has offsets of the source's queue.
type cursor struct {
	Cut   message.QueueOffset `json:"cut"`   // where the copy ends
	Swept message.QueueOffset `json:"swept"` // of the next late arrival
}

func cursorKey(topic string, queue int32) string { return topic + "/" + strconv.Itoa(int(queue)) }

// Queue is a queue of the shard that has, or had, messages.
type Queue struct {
	Topic string `json:"topic"`
	ID    int32  `json:"queue"`
	Min   int64  `json:"min"`
	End   int64  `json:"end"`
	Cut   int64  `json:"cut,omitempty" doc:"Where the copy ended at the switch."`
	Swept int64  `json:"swept,omitempty" doc:"The source's offset of the next late arrival."`
}

// Contents lists the queues that the shard has for an import.
type Contents struct {
	Queues []Queue `json:"queues"`
	Sealed bool    `json:"sealed,omitempty" doc:"The copy has ended."`
}

// Contents lists the queues that have ever had a message, or have a cursor.
func (s *Service) Contents() (c Contents) {
	st := s.Store
	st.Shard.RLock()
	for name := range st.Topics.Names() {
		for _, q := range st.Queues.Topic([]byte(name)).Queues {
			if q.End() > 0 {
				c.Queues = append(c.Queues, Queue{Topic: name, ID: q.ID(), Min: int64(q.Min()), End: int64(q.End())})
			}
		}
	}
	st.Shard.RUnlock()
	known := map[string]int{}
	for i, q := range c.Queues {
		known[cursorKey(q.Topic, q.ID)] = i
	}
	for row := range cursors.Ascend(s.Records, "") {
		topic, number, isQueue := strings.Cut(row.Key, "/")
		c.Sealed = c.Sealed || !isQueue
		if !isQueue {
			continue
		}
		i, ok := known[row.Key]
		if !ok {
			id, _ := strconv.ParseInt(number, 10, 32) // cursorKey has written it
			i, c.Queues = len(c.Queues), append(c.Queues, Queue{Topic: topic, ID: int32(id)})
		}
		c.Queues[i].Cut, c.Queues[i].Swept = int64(row.Value.Cut), int64(row.Value.Swept)
	}
	return c
}

func (s *Service) sealed() bool {
	_, ok := cursors.Get(s.Records, sealedKey)
	return ok
}

// Seals reports whether a command of a shard's log ends the copy.
func Seals(c *entry.PutRecord) bool {
	return c.Table == string(cursors) && c.Key == sealedKey && c.Value != ""
}

// checkCopying refuses a change that only a copy may make.
func (s *Service) checkCopying() error {
	if h := s.Store.Config().WriteBlock; h == nil || !h.All || s.sealed() {
		return refusal.New(refusal.Conflict, "shard %s is not being copied any more, or not yet", s.Store.Config().Name)
	}
	return nil
}

// Seal ends the copy, unless it has ended.
func (s *Service) Seal(ctx context.Context) error {
	ctx, transfer, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer transfer.End()
	if s.sealed() {
		return nil
	}
	var changes []records.Change
	for _, q := range s.Contents().Queues {
		end := message.QueueOffset(q.End)
		changes = append(changes, cursors.Put(cursorKey(q.Topic, q.ID), cursor{end, end}))
	}
	return s.Records.WriteAll(ctx, append(changes, cursors.Put(sealedKey, cursor{}))...)
}

// Forget deletes the cursors of an import that is over.
func (s *Service) Forget(ctx context.Context) error {
	var changes []records.Change
	for row := range cursors.Ascend(s.Records, "") {
		changes = append(changes, cursors.Delete(row.Key))
	}
	return s.Records.WriteAll(ctx, changes...)
}

// Place identifies a message by its queue and offset.
type Place struct {
	Topic  string `json:"topic"`
	Queue  int32  `json:"queue" minimum:"0"`
	Offset int64  `json:"offset" minimum:"0" maximum:"4611686018427387904"`
}

// queue finds one, or says that it is missing. REQUIRES: the state lock, shared.
func (s *Service) queue(topic []byte, id int32) (*queue.Queue, error) {
	if t := s.Store.Queues.Topic(topic); t != nil && id >= 0 && int(id) < len(t.Queues) && !message.IsSystemTopic(t.Name) && !message.IsLight(topic) {
		return t.Queues[id], nil
	}
	return nil, refusal.New(refusal.TopicNotFound, "shard %s has no queue %d of topic %.255s", s.Store.Config().Name, id, topic)
}

// Skip has queues continue at offsets, because the source has no older messages.
func (s *Service) Skip(ctx context.Context, locations []Place) error {
	ctx, transfer, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer transfer.End()
	if err := s.checkCopying(); err != nil {
		return err
	}
	var commands []entry.Command
	for _, p := range locations {
		s.Store.Shard.RLock()
		_, err := s.queue([]byte(p.Topic), p.Queue)
		s.Store.Shard.RUnlock()
		if err != nil {
			return err
		}
		commands = append(commands, &entry.SkipOffsets{Topic: p.Topic, Items: []entry.QueueAt{{Queue: p.Queue, Offset: message.QueueOffset(p.Offset)}}})
	}
	return s.Store.DoAll(ctx, commands...)
}

// Offset is how far a group has consumed a queue.
type Offset struct {
	Group string `json:"group"`
	Place
}

// OffsetChange is an offset of the source that the shard did not have.
type OffsetChange struct {
	Offset
	Stored int64 `json:"stored" doc:"The shard's offset; -1: none."`
}

// SetOffsets gives groups the source's offsets, but none beyond the copied messages, and returns those that differed. A dry run is possible in any phase.
func (s *Service) SetOffsets(ctx context.Context, offsets []Offset, dryRun bool) (changes []OffsetChange, err error) {
	ctx, transfer, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer transfer.End()
	if err := s.checkCopying(); err != nil && !dryRun {
		return nil, err
	}
	var commands []entry.Command
	for some := range slices.Chunk(offsets, 1024) { // releases the state lock between chunks
		found, err := s.differingOffsets(some)
		if err != nil {
			return nil, err
		}
		changes = append(changes, found...)
	}
	for _, c := range changes {
		items := []entry.QueueAt{{Queue: c.Queue, Offset: message.QueueOffset(c.Offset.Offset)}}
		if c.Offset.Offset > c.Stored {
			commands = append(commands, &entry.CommitOffsets{Group: c.Group, Topic: c.Topic, Items: items})
		} else {
			commands = append(commands, &entry.ResetOffsets{Group: c.Group, Topic: c.Topic, Items: items, Actor: actor})
		}
	}
	if dryRun {
		return changes, nil
	}
	return changes, s.Store.DoAll(ctx, commands...)
}

func (s *Service) differingOffsets(offsets []Offset) (changes []OffsetChange, err error) {
	st := s.Store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	for _, o := range offsets {
		q, err := s.queue([]byte(o.Topic), o.Queue)
		if err != nil {
			return nil, err
		}
		if st.Groups.Get([]byte(o.Group)) == nil {
			return nil, refusal.New(refusal.GroupNotFound, "shard %s has no group %.255s", st.Config().Name, o.Group)
		}
		stored := st.Offsets.Named(o.Group, o.Topic).At(o.Queue)
		o.Offset = min(o.Offset, int64(q.End()))
		if stored == offset.None {
			changes = append(changes, OffsetChange{o, -1})
		} else if int64(stored) != o.Offset {
			changes = append(changes, OffsetChange{o, int64(stored)})
		}
	}
	return changes, nil
}
