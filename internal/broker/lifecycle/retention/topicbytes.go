package retention

import (
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// sizeSample is the cumulative bytes of a topic before a log position. Only differences between samples are meaningful.
type sizeSample struct {
	at    message.Position
	bytes int64
}

// topicSize is a topic at one moment.
type topicSize struct {
	topic    *queue.Topic // nil if there is none
	queues   int
	start    message.Position // before which it has no messages
	dropped  message.Position // the log is dropped up to here, although segments may still be there
	end      sizeSample       // with the bytes that have come to it since the process began
	removals int64
}

func (s *Service) measure(topic string) (size topicSize) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	size.start, size.dropped, size.end.at = s.store.Shard.Log().Start(), s.store.Queues.Start(), s.store.Shard.Applied()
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

// excessBefore returns the log position before which a topic's messages exceed its size limit. It keeps size samples from that position to
// the end, and reads the index only between two samples that are too far apart.
func (s *Service) excessBefore(t *limitedTopic, size topicSize) (message.Position, error) {
	end := size.end
	if len(t.samples) == 0 || end.bytes < t.samples[len(t.samples)-1].bytes || t.removals != size.removals { // it is new, was made again, or was compacted
		t.trimmedBefore, t.samples, t.removals = size.start, []sizeSample{{size.start, end.bytes - unknown}, end}, size.removals
	}
	fine := t.bytes / retentionSlackDivisor
	if end.bytes-t.samples[len(t.samples)-1].bytes > fine {
		t.samples = append(t.samples, end)
	}
	for {
		n := sort.Search(len(t.samples), func(i int) bool { return end.bytes-t.samples[i].bytes < t.bytes })
		if n == 0 {
			return t.trimmedBefore, nil
		}
		t.samples = append(t.samples[:0], t.samples[n-1:]...)
		from, to := t.samples[0], t.samples[1]
		if to.bytes-from.bytes <= fine || to.at-from.at < 2 {
			return from.at, nil
		}
		between, err := s.sampleSizes(t.name, size.queues, from.at, to)
		if err != nil {
			return t.trimmedBefore, err
		}
		t.samples = slices.Replace(t.samples, 0, 1, between...)
	}
}

// unknown stands for an unknown size, and is larger than any topic.
const unknown = 1 << 60

// sampleSizes reads the index to take size samples of a topic within a part of the log.
func (s *Service) sampleSizes(topic string, queues int, from message.Position, to sizeSample) (samples []sizeSample, err error) {
	step := (to.at-from)/(4*retentionSlackDivisor) + 1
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
			found, err = s.store.RawEntries(w.Queue, next, block)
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
			samples = append(samples, sizeSample{from + message.Position(i)*step, bytes})
		}
	}
	slices.Reverse(samples)
	return samples, nil
}
