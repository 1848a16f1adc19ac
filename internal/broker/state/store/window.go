package store

import (
	"context"
	"errors"
	"sort"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Window is a queue with a snapshot of its offset range, for reading from a goroutine that may block.
type Window struct {
	s         *Store
	Queue     *queue.Queue
	Low, High message.QueueOffset
}

// Window looks a queue up; ok is false when there is none.
func (s *Store) Window(topic string, queueID int32) (w Window, ok bool) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	t := s.Queues.Topic([]byte(topic))
	if t == nil || queueID < 0 || int(queueID) >= len(t.Queues) {
		return w, false
	}
	q := t.Queues[queueID]
	return Window{s: s, Queue: q, Low: q.Min(), High: q.End()}, true
}

// errNoEntry says that there is no message at an offset, nor behind it.
var errNoEntry = refusal.New(refusal.NoMessage, "no message is there any more")

// entry reads one index entry, from memory or the store: where there is none, the next one.
func (w *Window) entry(off message.QueueOffset) (queue.Entry, error) {
	var e [1]queue.Entry
	found, err := w.s.RawEntries(w.Queue, off, e[:])
	if err == nil && len(found) == 0 {
		err = errNoEntry
	}
	return e[0], err
}

// StoreTime is when the message at an offset was stored, in ms. Of one that the log has lost, or that retention has deleted since the window
// was taken, it is that of the next one.
func (w *Window) StoreTime(off message.QueueOffset) (int64, error) {
	for {
		e, err := w.entry(off)
		if errors.Is(err, errNoEntry) && (w.Queue.Sparse() || w.Queue.Archived() || off >= w.High) {
			return w.s.Now(), nil // the next one that comes
		}
		indexed := err == nil
		if indexed {
			var r message.Record
			if r, err = w.s.Record(e); err == nil {
				return r.StoreTime, nil
			}
		}
		switch low := w.presentLow(); {
		case low > off:
			off = low
		case indexed && (errors.Is(err, commitlog.ErrDropped) || errors.Is(err, commitlog.ErrDamaged)):
			off = e.Offset + 1
		default:
			return 0, err
		}
	}
}

func (w *Window) presentLow() message.QueueOffset {
	w.s.Shard.RLock()
	defer w.s.Shard.RUnlock()
	return w.Queue.Min()
}

// SearchOffset finds a queue's first offset that was stored at or after a time, or
// with upper its last one stored at or before it. A queue that is empty or unknown
// has 0; when all messages are older the answer is the next offset, when all are
// younger (upper) 0.
func (s *Store) SearchOffset(_ context.Context, topic string, queueID int32, at int64, upper bool) (message.QueueOffset, error) {
	w, ok := s.Window(topic, queueID)
	if !ok || w.Low >= w.High {
		return 0, nil
	}
	var failed error
	from, until := w.Around(at)
	n := int(from-w.Low) + sort.Search(int(until-from), func(i int) bool {
		t, err := w.StoreTime(from + message.QueueOffset(i))
		if err != nil {
			failed = err
			return true
		}
		return t > at || t == at && !upper
	})
	if failed != nil {
		return 0, failed
	}
	if upper {
		if n == 0 {
			return 0, nil
		}
		n--
	}
	return w.Low + message.QueueOffset(n), nil
}

// Logged is the first offset that is not only in the archive.
func (w *Window) Logged() message.QueueOffset { return min(max(w.Low, w.Queue.Indexed()), w.High) }

// Young returns the first offset from Logged on whose message is not older than keep.
func (w *Window) Young(m *clock.Moment, keep time.Duration) (message.QueueOffset, error) {
	var failed error
	low := w.Logged()
	n := sort.Search(int(w.High-low), func(i int) bool {
		age, err := w.age(m, low+message.QueueOffset(i))
		if err != nil {
			failed = err
		}
		return err != nil || age <= keep.Milliseconds()
	})
	return low + message.QueueOffset(n), failed
}

// age is how old the message at an offset is, in ms. One that is damaged is as old as one behind it.
func (w *Window) age(m *clock.Moment, off message.QueueOffset) (int64, error) {
	for step := message.QueueOffset(1); off < w.High; step *= 2 {
		e, err := w.entry(off)
		if errors.Is(err, errNoEntry) && w.Queue.Sparse() {
			return 0, nil // the next one that comes
		}
		if err != nil {
			return 0, err
		}
		r, err := w.s.Record(e)
		if err == nil {
			return m.Of(e.Position, r.StoreTime), nil
		}
		if !IsGone(err) {
			return 0, err
		}
		off = e.Offset + step
	}
	return 0, nil
}

// Since finds the first offset from Logged on whose message lies at a position or behind it.
func (w *Window) Since(at message.Position) (message.QueueOffset, error) {
	var failed error
	low := w.Logged()
	n := sort.Search(int(w.High-low), func(i int) bool {
		e, err := w.entry(low + message.QueueOffset(i))
		if err != nil && !(errors.Is(err, errNoEntry) && w.Queue.Sparse()) {
			failed = err
		}
		return err != nil || e.Position >= at
	})
	return low + message.QueueOffset(n), failed
}
