package timers

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/message"
)

// Timer describes a pending delayed message for an operator.
type Timer struct {
	timer.Parked
	Stored  int64  // ms
	Topic   string // it is for; empty, like the following, when the record cannot be read
	QueueID int32
	Level   int32  // delay level that it asked for; 0: none
	Key     string // unique key
	Keys    string
	Born    int64  // ms, by the producer's clock
	Handle  string // by which it can be recalled
	Problem string // why the record cannot be read
}

// Query selects pending delayed messages.
type Query struct {
	From  timer.SortKey
	Topic string // they are for; empty: any
	Limit int    // up to MaxListed
}

// List is one page of pending delayed messages.
type List struct {
	Pending int     // so many are there, for all topics
	Timers  []Timer // in the order of delivery
	More    bool    // there may be more,
	Next    timer.SortKey
}

// maxTimersRead is the number of timers that are examined when listing those of one topic.
const maxTimersRead = 10_000

// List lists messages that wait for their time. It reads the disk.
func (s *Service) List(q Query) (l List, err error) {
	limit := min(q.Limit, store.MaxListed)
	look := limit
	if q.Topic != "" {
		look = maxTimersRead
	}
	s.store.Shard.RLock()
	m := s.timers.Now()
	l.Pending = s.timers.Len()
	s.store.Shard.RUnlock()
	pending, next, err := m.From(q.From, look)
	e := m.Close()
	if err == nil {
		err = e
	}
	if err != nil {
		return l, err
	}
	bytes := 0
	for _, p := range pending {
		if len(l.Timers) == limit || bytes > store.MaxListedBytes {
			l.More, l.Next = true, p.SortKey
			return l, nil
		}
		bytes += int(p.Size)
		t, ok, err := s.timerOf(p)
		if err != nil {
			return l, err
		}
		if ok && (q.Topic == "" || q.Topic == t.Topic) {
			l.Timers = append(l.Timers, t)
		}
	}
	l.More, l.Next = !next.Last(), next
	return l, nil
}

// timerOf describes a message that was pending a moment ago; ok is false when it was delivered meanwhile, and is gone.
func (s *Service) timerOf(p timer.Parked) (t Timer, ok bool, err error) {
	t.Parked = p
	rec, problem := s.store.Record(queue.Entry{Position: p.Position, Size: p.Size})
	if problem == nil {
		s.describe(&t, &rec)
		return t, true, nil
	}
	t.Problem = problem.Error()
	pending, err := s.pendingAt([]timer.SortKey{p.SortKey})
	return t, len(pending) > 0, err
}

// Timer lists the message that waits for its time at a position, if one does.
func (s *Service) Timer(at message.Position) (l List, err error) {
	s.store.Shard.RLock()
	l.Pending = s.timers.Len()
	s.store.Shard.RUnlock()
	_, rec, err := s.store.RecordAt(at)
	if err != nil {
		return l, nil //nolint:nilerr // there is no message
	}
	due, ok := dueOf(&rec)
	if !ok {
		return l, nil
	}
	key := timer.SortKey{Due: due, Position: at}
	pending, err := s.pendingAt([]timer.SortKey{key})
	if p, ok := pending[key]; ok {
		t := Timer{Parked: p}
		s.describe(&t, &rec)
		l.Timers = []Timer{t}
	}
	return l, err
}

// describe adds what the record says.
func (s *Service) describe(t *Timer, rec *message.Record) {
	property := func(name string) string {
		v, _ := message.Property(rec.Properties, name)
		return string(v)
	}
	id, _ := strconv.ParseInt(property(message.PropertyRealQueueID), 10, 32)
	t.Topic, t.QueueID, t.Stored, t.Born = property(message.PropertyRealTopic), int32(id), rec.StoreTime, rec.BornTime
	t.Key, t.Keys = property(message.PropertyUniqueKey), property(message.PropertyKeys)
	if string(rec.Topic) == message.TopicSchedule {
		level, _ := strconv.ParseInt(property(message.PropertyDelayLevel), 10, 32)
		t.Level = int32(level)
	}
	t.Handle = string(message.AppendRecallHandle(nil, []byte(t.Topic), s.store.Config().Name, t.Due, []byte(t.Key), t.Position))
}
