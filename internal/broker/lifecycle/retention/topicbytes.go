package retention

import (
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// mark says how many bytes of a topic there are before a position of the log, counted from anywhere.
type mark struct {
	at    message.Position
	bytes int64
}

// topicSize is a topic at one moment.
type topicSize struct {
	topic    *queue.Topic // nil if there is none
	queues   int
	start    message.Position // before which it has no messages
	end      mark             // with the bytes that have come to it since the process began
	removals int64
}

func (s *Service) measure(topic string) (size topicSize) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	size.start, size.end.at = s.store.Shard.Log().Start(), s.store.Shard.Applied()
	t := s.store.Queues.Topic([]byte(topic))
	if t == nil {
		return size
	}
	for _, q := range t.Queues {
		size.end.bytes += q.Bytes()
	}
	size.topic, size.queues, size.start, size.removals = t, len(t.Queues), min(size.start, t.Start()), t.Removals()
	return size
}

// surplus says up to where in the log a topic has more bytes than it keeps. It remembers marks on the way from there to the
// end, and reads the index only between two of them that are too far apart.
func (s *Service) surplus(t *keptTopic, size topicSize) (message.Position, error) {
	end := size.end
	if len(t.marks) == 0 || end.bytes < t.marks[len(t.marks)-1].bytes || t.removals != size.removals { // it is new, was made again, or was compacted
		t.given, t.marks, t.removals = size.start, []mark{{size.start, end.bytes - unknown}, end}, size.removals
	}
	fine := t.bytes / exactness
	if end.bytes-t.marks[len(t.marks)-1].bytes > fine {
		t.marks = append(t.marks, end)
	}
	for {
		n := sort.Search(len(t.marks), func(i int) bool { return end.bytes-t.marks[i].bytes < t.bytes })
		if n == 0 {
			return t.given, nil
		}
		t.marks = append(t.marks[:0], t.marks[n-1:]...)
		from, to := t.marks[0], t.marks[1]
		if to.bytes-from.bytes <= fine || to.at-from.at < 2 {
			return from.at, nil
		}
		between, err := s.spread(t.name, size.queues, from.at, to)
		if err != nil {
			return t.given, err
		}
		t.marks = slices.Replace(t.marks, 0, 1, between...)
	}
}

// unknown is more bytes than any topic has.
const unknown = 1 << 60

// spread finds out from the index how the bytes of a topic are spread over a part of the log, in steps that are shorter than it.
func (s *Service) spread(topic string, queues int, from message.Position, to mark) (marks []mark, err error) {
	step := (to.at-from)/(4*exactness) + 1
	sums := make([]int64, (to.at-from)/step+1)
	block := make([]queue.Entry, 1024)
	for id := range int32(queues) {
		w, ok := s.store.Window(topic, id)
		if !ok {
			continue
		}
		next, err := w.Since(from)
		for inside := true; inside && err == nil && next < w.High; {
			var found []queue.Entry
			found, err = s.store.Entries(w.Queue, next, block)
			for _, e := range found {
				if inside = e.Position < to.at; inside && e.Position >= from {
					sums[(e.Position-from)/step] += int64(e.Size)
				}
			}
			if inside = inside && len(found) > 0; inside { // else it was trimmed meanwhile
				next = found[len(found)-1].Offset + 1
			}
		}
		if err != nil {
			return nil, err
		}
	}
	bytes := to.bytes
	for i, sum := range slices.Backward(sums) {
		bytes -= sum
		if sum > 0 || i > 0 && sums[i-1] > 0 { // where something begins or ends
			marks = append(marks, mark{from + message.Position(i)*step, bytes})
		}
	}
	slices.Reverse(marks)
	return marks, nil
}
