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

// measure tells how many queues a topic has, and how many bytes have come to it since the process began.
func (s *Service) measure(topic string) (queues int, end mark) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	end.at = s.store.Shard.Applied()
	t := s.store.Queues.Topic([]byte(topic))
	if t == nil {
		return 0, end
	}
	for _, q := range t.Queues {
		end.bytes += q.Bytes()
	}
	return len(t.Queues), end
}

// surplus says up to where in the log a topic has more bytes than it keeps. It remembers marks on the way from there to the
// end, and reads the index only between two of them that are too far apart.
func (s *Service) surplus(t *keptTopic, queues int, end mark) (message.Position, error) {
	if len(t.marks) == 0 || end.bytes < t.marks[len(t.marks)-1].bytes { // it is new, or was made again
		t.given, t.marks = s.store.Shard.Log().Start(), []mark{{s.store.Shard.Log().Start(), end.bytes - unknown}, end}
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
		between, err := s.spread(t.name, queues, from.at, to)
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
			next += message.QueueOffset(len(found))
			inside = inside && len(found) > 0 // else it was trimmed meanwhile
		}
		if err != nil {
			return nil, err
		}
	}
	bytes := to.bytes
	for i, sum := range slices.Backward(sums) {
		if bytes -= sum; sum > 0 || i > 0 && sums[i-1] > 0 { // where something begins or ends
			marks = append(marks, mark{from + message.Position(i)*step, bytes})
		}
	}
	slices.Reverse(marks)
	return marks, nil
}
