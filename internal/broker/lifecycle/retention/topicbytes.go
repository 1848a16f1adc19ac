package retention

import (
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// sizeSample is the cumulative bytes of some queues before a log position. Only differences between samples are meaningful.
type sizeSample struct {
	at    message.Position
	bytes int64
}

// topicSize is a topic at one moment.
type topicSize struct {
	topic    *queue.Topic     // nil if there is none
	queues   []int64          // the bytes that have come to each since the process began
	start    message.Position // before which it has no messages
	dropped  message.Position // the log is dropped up to here, although segments may still be there
	end      sizeSample       // of all queues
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
	size.queues = make([]int64, len(t.Queues))
	for id, q := range t.Queues {
		size.queues[id] = q.Bytes()
		size.end.bytes += q.Bytes()
	}
	size.topic, size.start, size.removals = t, min(size.start, t.Start()), t.Removals()
	return size
}

// sizeCuts follows the size limits of a topic.
type sizeCuts struct {
	topic    *queue.Topic
	removals int64 // the count of compaction removals when the samples were taken
	all      sizeCut
	queues   []sizeCut
}

// sizeCut finds the position before which some queues together exceed a size.
type sizeCut struct {
	limit   int64
	before  message.Position // 0: they do not exceed it
	samples []sizeSample     // from that position to the end
}

// queueRange is the queues of a topic from first to before end.
type queueRange struct{ first, end int32 }

// excessBefore returns, for each queue, the log position before which its messages exceed a size limit; nil if the topic has no such limit.
//
// Topics that were stored before data format 20 have Kafka's retention.bytes as the limit of all queues, multiplied by the partitions, and
// nothing tells that from a limit that was meant for all queues. So where a client of Kafka has chosen the partitions, that limit
// deletes only what exceeds a partition's share too.
func (s *Service) excessBefore(t *limitedTopic, size topicSize) ([]message.Position, error) {
	if t.bytes == 0 && t.queueBytes == 0 {
		return nil, nil
	}
	cuts, queues := &t.sizes, len(size.queues)
	if cuts.topic != size.topic || cuts.removals != size.removals { // it is new, was made again, or was compacted
		*cuts = sizeCuts{topic: size.topic, removals: size.removals}
	}
	if err := s.advance(&cuts.all, t.bytes, size, queueRange{0, int32(queues)}); err != nil {
		return nil, err
	}
	before := slices.Repeat([]message.Position{cuts.all.before}, queues)
	each, combine := t.queueBytes, func(a, b message.Position) message.Position { return max(a, b) }
	if each == 0 {
		each, combine = s.partitionShare(t), func(a, b message.Position) message.Position { return min(a, b) }
	}
	if each == 0 {
		return before, nil
	}
	cuts.queues = append(cuts.queues, make([]sizeCut, max(queues-len(cuts.queues), 0))...)
	for id := range int32(queues) {
		if err := s.advance(&cuts.queues[id], each, size, queueRange{id, id + 1}); err != nil {
			return nil, err
		}
		before[id] = combine(before[id], cuts.queues[id].before)
	}
	return before, nil
}

// partitionShare divides the size limit of a topic by the partitions that a client of Kafka has chosen. Without such a choice it is 0.
func (s *Service) partitionShare(t *limitedTopic) int64 {
	row, exists := s.store.Topic(t.name)
	if !exists || s.ChosenPartitions == nil {
		return 0
	}
	if partitions := s.ChosenPartitions(&row); partitions > 0 {
		return max(t.bytes/int64(partitions), 1)
	}
	return 0
}

// advance brings a cut up to date, unless the limit is 0. It reads the index only between two samples that are too far apart.
func (s *Service) advance(c *sizeCut, limit int64, size topicSize, queues queueRange) error {
	if limit == 0 {
		return nil
	}
	end := sizeSample{at: size.end.at}
	for _, bytes := range size.queues[queues.first:queues.end] {
		end.bytes += bytes
	}
	if c.limit != limit || end.bytes < c.samples[len(c.samples)-1].bytes {
		*c = sizeCut{limit: limit, samples: []sizeSample{{size.start, end.bytes - unknown}, end}}
	}
	fine := limit / retentionSlackDivisor
	if end.bytes-c.samples[len(c.samples)-1].bytes > fine {
		c.samples = append(c.samples, end)
	}
	for {
		n := sort.Search(len(c.samples), func(i int) bool { return end.bytes-c.samples[i].bytes < limit })
		if n == 0 {
			return nil
		}
		c.samples = append(c.samples[:0], c.samples[n-1:]...)
		from, to := c.samples[0], c.samples[1]
		if to.bytes-from.bytes <= fine || to.at-from.at < 2 {
			c.before = from.at
			return nil
		}
		between, err := s.sampleSizes(size.topic.Name, queues, from.at, to)
		if err != nil {
			return err
		}
		c.samples = slices.Replace(c.samples, 0, 1, between...)
	}
}

// unknown stands for an unknown size, and is larger than any topic.
const unknown = 1 << 60

// sampleSizes reads the index to take size samples of some queues within a part of the log.
func (s *Service) sampleSizes(topic string, queues queueRange, from message.Position, to sizeSample) (samples []sizeSample, err error) {
	step := (to.at-from)/(4*retentionSlackDivisor) + 1
	sums := make([]int64, (to.at-from)/step+1)
	block := make([]queue.Entry, 1024)
	for id := queues.first; id < queues.end; id++ {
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
