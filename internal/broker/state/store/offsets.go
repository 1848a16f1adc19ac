package store

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Committed lists the offsets of a group in a topic.
func (s *Store) Committed(group, topic string) (items []entry.QueueAt) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	t := s.Offsets.Of([]byte(group), []byte(topic))
	if t == nil {
		return nil
	}
	for q := range t.Queues() {
		if at := t.At(q); at != offset.None {
			items = append(items, entry.QueueAt{Queue: q, Offset: at})
		}
	}
	return items
}

// Lag counts a topic's messages after a group's offsets, or all messages of a queue without an offset. lost counts the unconsumed messages
// that retention has deleted. ok is false for a deleted topic.
func (s *Store) Lag(group, topic string) (n, lost int64, ok bool) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	t := s.Queues.Topic([]byte(topic))
	if t == nil {
		return 0, 0, false
	}
	offsets := s.Offsets.Of([]byte(group), []byte(topic))
	for _, q := range t.Queues {
		stored, missing := s.Behind(q, offsets.At(q.ID()))
		n, lost = n+stored, lost+missing
	}
	return n, lost, true
}

// Behind counts the messages of a queue from a group's offset on: those that are stored, and those that retention has deleted. A group without
// an offset has lost none. Aborted messages count for neither. REQUIRES: the state lock, shared.
func (s *Store) Behind(q *queue.Queue, at message.QueueOffset) (stored, lost int64) {
	from := max(at, q.Min())
	var gaps int64
	if q.Archived() {
		gaps = s.Archive.Of(q.Topic().Name).Missing(q.ID(), archive.Range{From: from, End: q.Indexed()})
	}
	if at >= 0 {
		lost = int64(from-at) - q.Isolation().CountAborted(at, from) + gaps
	}
	return max(q.Count(from)-gaps, 0), lost
}

// TopicsOf lists the topics in which a group has offsets.
func (s *Store) TopicsOf(group string) []string {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	return s.Offsets.TopicsOf(group)
}

var ErrNoOffset = refusal.New(refusal.NoOffset, "Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first")

func (s *Store) MustBeYoung(first queue.Entry) error {
	if int64(s.Shard.Applied()-first.Position) > s.opts.YoungBytes {
		return ErrNoOffset
	}
	return nil
}

// FirstOffset returns the start offset for a group without a committed offset, when the queue's first index entry is not in memory.
func (s *Store) FirstOffset(topic string, queueID int32) (message.QueueOffset, error) {
	w, ok := s.Window(topic, queueID)
	if !ok || w.Logged() > 0 || w.High == 0 {
		return 0, ErrNoOffset
	}
	first, err := w.entry(0)
	if err != nil {
		return 0, err
	}
	return 0, s.MustBeYoung(first)
}

// AwaitsOwnGroup reports whether a topic keeps unconsumed messages, and the group of its name has no offsets there yet. That group counts as
// a consumer all the same: the two are a queue that nobody has read so far. REQUIRES: the state lock, shared.
func (s *Store) AwaitsOwnGroup(topic string) bool {
	t := s.Topics.Get([]byte(topic))
	return t != nil && t.KeepsUnconsumed() && s.Groups.Get([]byte(topic)) != nil && s.Offsets.Named(topic, topic) == nil
}

// Pair is a group and a topic in which it has offsets.
type Pair struct{ Group, Topic string }

// PairID tells a group and a topic from earlier ones of their names. REQUIRES: the state lock, shared.
func (s *Store) PairID(group, topic string) (id uint64) {
	if g := s.Groups.Get([]byte(group)); g != nil {
		id = g.ID
	}
	if t := s.Topics.Get([]byte(topic)); t != nil {
		id += t.ID
	}
	return id
}

// Pairs lists groups with the topics in which they have offsets: one topic, or all if it is "".
func (s *Store) Pairs(topic string) (list []Pair) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	if topic != "" {
		for _, group := range s.Offsets.GroupsOf(topic) {
			if !IsMember(group) {
				list = append(list, Pair{group, topic})
			}
		}
		return list
	}
	for _, group := range s.Offsets.Groups() {
		if !IsMember(group) {
			for _, topic := range s.Offsets.TopicsOf(group) {
				list = append(list, Pair{group, topic})
			}
		}
	}
	return list
}

// MemberName is the name under which a member's progress is kept. No group has such a name.
func MemberName(group, client string) string { return group + "@" + client }

// SplitMember takes a member's name apart; ok is false for that of a group.
func SplitMember(name string) (group, client string, ok bool) {
	group, client, ok = strings.Cut(name, "@")
	return group, client, ok && group != "" && client != ""
}

func IsMember(name string) bool { return strings.Contains(name, "@") }

// MembersOf lists, in order, the names under which the subgroups and broadcast members of a group have offsets. REQUIRES: the state lock.
func (s *Store) MembersOf(name string) (out []string) {
	prefix := MemberName(name, "")
	for g := range s.Offsets.Names() {
		if strings.HasPrefix(g, prefix) && g != prefix {
			out = append(out, g)
		}
	}
	slices.Sort(out)
	return out
}

// BroadcastersOf is MembersOf without subgroups. REQUIRES: the state lock.
func (s *Store) BroadcastersOf(name string) []string {
	return slices.DeleteFunc(s.MembersOf(name), isSubgroup)
}
