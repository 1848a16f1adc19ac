package bench

import (
	"errors"
	"sync"

	"github.com/metaqio/metaq/message"
)

// checks validate every message that a consumer receives.
type checks struct {
	topic   string
	run     uint32
	whole   []bool // by index of the queue
	streams map[streamID]*sequences
	spread  *spreadStreams

	duplicates, reordered, damaged, badCRC, misrouted, offsetGaps, foreign int64
}

// streamID is one producing connection's messages in one queue of one consumer.
type streamID struct {
	run, stream uint32
	queue       int // its index
}

func newChecks(o ConsumeOptions) checks {
	return checks{topic: o.Target.Topic, run: o.Run, spread: o.spread, streams: map[streamID]*sequences{}}
}

// check looks at a message of the queue with that index and id; known tells whether a load generator made it.
func (c *checks) check(at int, id int32, expected message.QueueOffset, r *message.Record) (m trailer, known bool) {
	if r.CheckBody() != nil {
		c.badCRC++
	}
	if r.QueueOffset != expected {
		c.offsetGaps++
	}
	if r.QueueID != id || string(r.Topic) != c.topic {
		c.misrouted++
	}
	if m, known = c.checkBody(r.Body); !known {
		return m, false
	}
	if m.queue == anyQueue {
		c.checkSpread(&m)
		return m, true
	}
	if m.queue != uint32(id) {
		c.misrouted++
	}
	key := streamID{m.run, m.stream, at}
	s := c.streams[key]
	if s == nil {
		s = new(sequences)
		first := m.sequence
		if c.whole[at] {
			first = 0
		}
		s.begin(first)
		c.streams[key] = s
	}
	switch s.add(m.sequence) {
	case arrivedAgain:
		c.duplicates++
	case arrivedLate:
		c.reordered++
	case arrivedFirst, arrivedEarly:
	}
	return m, true
}

// checkBody reads the trailer of a body. known reports whether a load generator made the body.
func (c *checks) checkBody(body []byte) (m trailer, known bool) {
	switch err := m.parse(body); {
	case errors.Is(err, errForeign):
		c.foreign++
		return m, false
	case err != nil:
		c.damaged++
		return m, false
	case c.run != 0 && m.run != c.run:
		c.foreign++
		return m, false
	}
	return m, true
}

// checkSpread checks the number of a message whose stream may arrive at any connection.
func (c *checks) checkSpread(m *trailer) {
	if c.spread.add(m) == arrivedAgain {
		c.duplicates++
	}
}

// spreadStreams are the streams that all connections of a run share: those for which the server chooses the queue or the consumer.
type spreadStreams struct {
	mu      sync.Mutex
	streams map[streamID]*sequences
}

func (s *spreadStreams) add(m *trailer) arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := streamID{m.run, m.stream, int(int32(m.queue))}
	if s.streams[key] == nil {
		if s.streams == nil {
			s.streams = map[streamID]*sequences{}
		}
		s.streams[key] = new(sequences)
	}
	return s.streams[key].add(m.sequence)
}

// missing counts the gaps, after the connections have ended.
func (s *spreadStreams) missing() (n int64) {
	for _, stream := range s.streams {
		n += int64(stream.missing())
	}
	return n
}

// sum adds what was found to a result.
func (c *checks) sum(r *ConsumeResult) {
	r.Duplicates += c.duplicates
	r.Reordered += c.reordered
	r.Damaged += c.damaged
	r.BadCRC += c.badCRC
	r.Misrouted += c.misrouted
	r.OffsetGaps += c.offsetGaps
	r.Foreign += c.foreign
	for _, s := range c.streams {
		r.Missing += int64(s.missing())
	}
}
