package archive

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Series is the objects of one topic. Its JSON is part of the on-disk format. It must not be changed.
type Series struct {
	ID      uint64 `json:"id"`
	Topic   string `json:"topic"`
	Deleted bool   `json:"deleted,omitempty"` // the topic

	// The objects from First on exist, those from Live on have not expired, and Next is the number of the next one.
	First int64 `json:"first"`
	Live  int64 `json:"live"`
	Next  int64 `json:"next"`
	// Own is the first number that this cluster may delete; earlier objects belong to the original of a restored copy.
	Own      int64    `json:"own,omitempty"`
	Expiries []Expiry `json:"expiries,omitempty"` // of the objects between First and Live, the oldest first

	Bytes    int64            `json:"bytes"` // of the live objects
	Messages int64            `json:"messages"`
	Last     message.Position `json:"last"` // of the newest message
	Queues   []Range          `json:"queues"`
	Gaps     []Gap            `json:"gaps,omitempty"`
}

// Gap is offsets of a queue between two objects whose messages were lost before their upload.
type Gap struct {
	Queue int32 `json:"queue"`
	Range
}

// maxGaps bounds the row of a series. Older gaps are not counted.
const maxGaps = 4096

// Range is the offsets of a queue that are read from the archive. It is empty unless From is less than End.
type Range struct {
	From message.QueueOffset `json:"from"`
	End  message.QueueOffset `json:"end"`
}

// Moment is the log position and the time of a command.
type Moment struct {
	Position message.Position `json:"position"`
	Time     int64            `json:"time"`
}

// Expiry says when the objects before a number have expired.
type Expiry struct {
	Moment
	Before int64 `json:"before"`
}

// Queue is the range of a queue. s may be nil.
func (s *Series) Queue(id int32) Range {
	if s == nil || int(id) >= len(s.Queues) {
		return Range{}
	}
	return s.Queues[id]
}

// Missing counts the offsets of a queue in a range that no object has. The range must not begin before the queue's. s may be nil.
func (s *Series) Missing(queue int32, in Range) (n int64) {
	if s == nil {
		return 0
	}
	for _, gap := range s.Gaps {
		if gap.Queue == queue {
			n += int64(max(min(gap.End, in.End)-max(gap.From, in.From), 0))
		}
	}
	return n + int64(max(in.End-max(s.Queue(queue).End, in.From), 0))
}

// Reaches reports whether any queue still refers to the object o of the series, or to an earlier one.
func (s *Series) Reaches(o *entry.Object) bool {
	return slices.ContainsFunc(o.Ends, func(end entry.QueueAt) bool { return end.Offset > s.Queue(end.Queue).From })
}

// EndOf is the offset of a queue behind its messages in an object of a series, and in those before it.
func EndOf(o *entry.Object, queue int32) message.QueueOffset {
	if int(queue) >= len(o.Ends) {
		return 0
	}
	return o.Ends[queue].Offset
}

func (s *Series) clone() *Series {
	next := *s
	next.Queues, next.Expiries, next.Gaps = slices.Clone(s.Queues), slices.Clone(s.Expiries), slices.Clone(s.Gaps)
	return &next
}

// maxQueues is what the queues' view allows.
const maxQueues = 1 << 16

// queue returns a range to change, of a series that is not published yet.
func (s *Series) queue(id int32) *Range {
	if id < 0 || id >= maxQueues {
		return new(Range)
	}
	for int(id) >= len(s.Queues) {
		s.Queues = append(s.Queues, Range{})
	}
	return &s.Queues[id]
}

// add appends an object, and returns its row, which has the ends of all queues so that rows can be searched by offset.
func (s *Series) add(c *entry.AddObject) *entry.Object {
	for _, start := range c.Starts {
		if r := s.queue(start.Queue); r.From >= r.End {
			r.From = max(r.From, start.Offset)
		} else if start.Offset > r.End {
			s.Gaps = append(s.Gaps[max(len(s.Gaps)-maxGaps+1, 0):], Gap{start.Queue, Range{r.End, start.Offset}})
		}
	}
	for _, end := range c.Object.Ends {
		s.queue(end.Queue).End = end.Offset
	}
	row := c.Object
	row.Ends = make([]entry.QueueAt, len(s.Queues))
	for id, r := range s.Queues {
		row.Ends[id] = entry.QueueAt{Queue: int32(id), Offset: r.End}
	}
	s.Next, s.Last, s.Bytes, s.Messages = s.Next+1, row.Last, s.Bytes+row.Bytes, s.Messages+row.Messages
	return &row
}

func (s *Series) expire(before int64, at Moment) {
	if before > s.Live {
		s.Live, s.Expiries = before, append(s.Expiries, Expiry{at, before})
	}
}
