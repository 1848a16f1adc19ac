package archiving

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const nowhere message.Position = math.MaxInt64

// archivedTopics lists the topics that are kept longer than the log, followed by topics that once were and still have objects. The first
// early topics are uploaded promptly. The others are uploaded only when the log is about to delete messages that they still keep.
func (s *Service) archivedTopics() (names []string, early int) {
	names = s.outlastingTopics()
	early = len(names)
	for _, series := range s.store.Archive.All() {
		if _, found := slices.BinarySearch(names[:early], series.Topic); !found && !series.Deleted && series.Live < series.Next {
			if t, _ := s.store.Topic(series.Topic); entry.RetentionTime(t.Attributes) > 0 && !t.KeepsUnconsumed() {
				names = append(slices.Clip(names), series.Topic)
			}
		}
	}
	return names, early
}

// outlastingTopics names the topics that are kept longer than the log, in order. On a node without the setting archive they are those with a series.
func (s *Service) outlastingTopics() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, changes := s.store.Config(), s.store.Topics.Changes()
	if s.topics.config == any(c) && s.topics.changes == changes && c.Archive != nil {
		return s.topics.names
	}
	s.topics = topicList{changes: changes, config: c}
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	consider := func(name string) {
		t, queues := s.store.Topics.Get([]byte(name)), s.store.Queues.Topic([]byte(name))
		if queues != nil && (queues.Compactable() || queues.Retained() && c.Archive == nil) { // the disks keep these
			return
		}
		if t != nil && !t.Compacted() && !t.KeepsUnconsumed() && c.Outlasts(entry.RetentionTime(t.Attributes)) {
			s.topics.names = append(s.topics.names, name)
		}
	}
	if c.Archive == nil {
		for _, series := range s.store.Archive.All() {
			if !series.Deleted {
				consider(series.Topic)
			}
		}
	} else {
		for name := range s.store.Topics.Names() {
			consider(name)
		}
	}
	slices.Sort(s.topics.names)
	return s.topics.names
}

// backlog is the messages of a topic that the log has and the archive lacks.
type backlog struct {
	topic     string
	series    *archive.Series  // nil if the topic has none yet
	cursors   []cursor         // of the queues that have such messages
	firstOpen message.Position // of the first message in an open transaction, or nowhere

	retained bool // the disks have its messages also without their segments, until the archive has caught up
}

// cursor reads the index of a queue.
type cursor struct {
	queue             *queue.Queue
	next, stable, end message.QueueOffset
	entries           []queue.Entry // before next, and not taken yet
}

// backlogOf finds where the queues of a topic go on.
func (s *Service) backlogOf(topic string) (*backlog, error) {
	st := s.store
	st.Shard.RLock()
	b, start := &backlog{topic: topic, series: st.Archive.Of(topic), firstOpen: nowhere}, st.Queues.Start()
	if t := st.Queues.Topic([]byte(topic)); t != nil {
		b.retained, start = t.Retained(), t.Start()
		for _, q := range t.Queues {
			if next := max(q.Indexed(), b.series.Queue(q.ID()).End); next < q.End() {
				b.cursors = append(b.cursors, cursor{queue: q, next: next, stable: max(next, q.StableEnd()), end: q.End()})
			}
		}
	}
	st.Shard.RUnlock()
	for i := range b.cursors {
		if err := cmp.Or(b.cursors[i].fill(st, start, 1), b.findOpen(st, &b.cursors[i])); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// findOpen lowers firstOpen to the open transactions of a queue.
func (b *backlog) findOpen(st *store.Store, c *cursor) error {
	if c.stable == c.end {
		return nil
	}
	found, err := st.RawEntries(c.queue, c.stable, make([]queue.Entry, 1))
	if len(found) > 0 {
		b.firstOpen = min(b.firstOpen, found[0].Position)
	}
	return err
}

// fill reads about n entries, unless there are some. It leaves out lost messages, and those before a position.
func (c *cursor) fill(st *store.Store, start message.Position, n int) error {
	for ; len(c.entries) == 0 && c.next < c.end; n = max(n, indexStep) {
		c.next = max(c.next, c.queue.Indexed())
		found, err := st.RawEntries(c.queue, c.next, make([]queue.Entry, n))
		if err != nil {
			return err
		}
		if len(found) > 0 {
			c.next = found[len(found)-1].Offset + 1
		} else if c.next >= c.queue.Indexed() { // the topic is deleted
			c.next = c.end
		}
		c.entries = slices.DeleteFunc(found, func(e queue.Entry) bool {
			return e.Size == 0 || e.Position < start || !st.Replicated() && st.Shard.Log().IsDamagedRecord(e.Position)
		})
	}
	return nil
}

// first is the position of the first message; nowhere if there is none.
func (b *backlog) first() message.Position {
	first := nowhere
	for i := range b.cursors {
		if c := &b.cursors[i]; len(c.entries) > 0 {
			first = min(first, c.entries[0].Position)
		}
	}
	return first
}

// bytes estimates the size of the records.
func (b *backlog) bytes() (n int64) {
	for i := range b.cursors {
		if c := &b.cursors[i]; len(c.entries) > 0 {
			n += int64(c.end-c.entries[0].Offset) * int64(c.entries[0].Size)
		}
	}
	return n
}

// segmentOf is the index of the segment that has a position.
func segmentOf(segments []commitlog.SegmentInfo, pos message.Position) int {
	return max(sort.Search(len(segments), func(i int) bool { return segments[i].Start > pos })-1, 0)
}

// archivedBefore is the start of the first segment before a position that has to stay for the archive, or that position.
func (s *Service) archivedBefore(before message.Position) (message.Position, error) {
	s.wanted.Store(int64(before))
	first := nowhere
	topics, _ := s.archivedTopics()
	for _, topic := range topics {
		b, err := s.backlogOf(topic)
		if err != nil {
			return 0, err
		}
		if !b.retained {
			first = min(first, b.first())
		}
	}
	if first >= before {
		return before, nil
	}
	segments := s.store.Shard.Log().Segments()
	return segments[segmentOf(segments, first)].Start, nil
}

// firstUnarchived is the position of a topic's first message that has yet to be uploaded; nowhere if the topic is not archived.
func (s *Service) firstUnarchived(topic string) (message.Position, error) {
	if topics, _ := s.archivedTopics(); !slices.Contains(topics, topic) {
		return nowhere, nil
	}
	b, err := s.backlogOf(topic)
	if err != nil {
		return 0, err
	}
	return b.first(), nil
}

// Unarchived counts, by topic, the messages before a position that the archive lacks.
func (s *Service) Unarchived(before message.Position) (map[string]int64, error) {
	counts := map[string]int64{}
	topics, _ := s.archivedTopics()
	for _, topic := range topics {
		b, err := s.backlogOf(topic)
		if err != nil {
			return nil, err
		}
		for _, c := range b.cursors {
			w, ok := s.store.Window(topic, c.queue.ID())
			if !ok || b.retained || len(c.entries) == 0 || c.entries[0].Position >= before {
				continue
			}
			end, err := w.Since(before)
			if err != nil {
				return nil, err
			}
			counts[topic] += int64(max(end-c.entries[0].Offset, 0))
		}
	}
	return counts, nil
}
