package forwarder

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/message"
)

// link is the way from a source queue to one destination.
type link struct {
	topic  routed.Topic
	key    string  // of its records
	epochs []epoch // the last one is current; none before the first copy
	placer placer  // of the current epoch
	ended  []endedEpoch

	behind map[string]*cursor       // by shard
	saved  map[string]offset        // what behindTable has
	marks  map[string][]routed.Mark // of the shards that have begun the current epoch
}

type endedEpoch struct {
	*ended
	placer placer
}

func (l *link) epochKey(number int64) string { return fmt.Sprintf("%s%019d", l.key, number) }

// current returns the number of the current epoch, or 0.
func (l *link) current() int64 {
	if len(l.epochs) == 0 {
		return 0
	}
	return l.epochs[len(l.epochs)-1].Number
}

// oldest returns the number of the oldest epoch whose marks may be needed.
func (l *link) oldest() int64 {
	if len(l.ended) == 0 {
		return l.current()
	}
	return l.ended[len(l.ended)-1].Number
}

// setEpochs replaces the epochs, of which there is at least one.
func (l *link) setEpochs(epochs []epoch, from *routed.Source) {
	l.epochs, l.placer, l.ended = epochs, newPlacer(&epochs[len(epochs)-1].placement, from), nil
	for _, e := range slices.Backward(epochs) {
		if e.Ends != nil {
			l.ended = append(l.ended, endedEpoch{e.Ends, newPlacer(&e.Ends.placement, from)})
		}
	}
}

// wasCopied reports whether an earlier epoch has copied a message. binding is the oldest one that leads the message here. If the answer
// depends on marks that are not known, needs is their shard.
func (l *link) wasCopied(m *message.Record, binding int64) (yes bool, needs string) {
	for i := range l.ended {
		e := &l.ended[i]
		if binding > e.Binding || m.QueueOffset >= e.Until {
			continue
		}
		shard, _ := e.placer.place(m)
		next, isBehind := e.Behind[shard]
		if !isBehind {
			next = e.Next
		}
		marks, known := l.marks[shard]
		if m.QueueOffset < next || covers(marks, e.Number, m) {
			return true, ""
		}
		if !known && shard != noShard {
			needs = shard
		}
	}
	return false, needs
}

// covers reports whether the mark of an epoch says that a message's copy is stored.
func covers(marks []routed.Mark, epoch int64, m *message.Record) bool {
	return slices.ContainsFunc(marks, func(mark routed.Mark) bool { return mark.Epoch == epoch && mark.Covers(m) })
}

func (l *link) positions() map[string]offset {
	all := make(map[string]offset, len(l.behind))
	for shard, c := range l.behind {
		all[shard] = c.next
	}
	return all
}

// lowest returns the offset of the link's last cursor.
func (l *link) lowest(main offset) offset {
	for _, c := range l.behind {
		main = min(main, c.next)
	}
	return main
}

// save returns the change that stores the link's cursors, unless they are stored.
func (l *link) save() []records.Change {
	now := l.positions()
	if maps.Equal(now, l.saved) {
		return nil
	}
	l.saved = now
	if len(now) == 0 {
		return []records.Change{behindTable.Delete(l.key)}
	}
	return []records.Change{behindTable.Put(l.key, now)}
}

// The pauses of a cursor that cannot go on double between these.
const minPause, maxPause = 10 * time.Millisecond, time.Second

// cursor is the next offset of a queue for one target or, without a link, for all others.
type cursor struct {
	link  *link
	shard string
	next  offset
	head  head // about the message at next; zero if that is not known

	busy     bool // its copies are on their way
	retryAt  time.Time
	pause    time.Duration // after the last failure; 0 after a success
	problem  error         // why it waits; nil if it only has to catch up
	maxBytes int           // of its next read; 0: the most

	// For the time of a step.
	selected bool
	hold     *hold
	part     *part
}

// head describes the first message that waits.
type head struct {
	offset   offset
	stored   int64 // ms
	position message.Position
	size     int
}

// hold is the message at which a cursor has to stop.
type hold struct {
	head
	cause error // nil if the wait is no problem
}

// wait has the cursor try again later, with a small read.
func (c *cursor) wait(cause error) {
	c.pause = min(max(2*c.pause, minPause), maxPause)
	c.problem, c.retryAt, c.maxBytes = cause, time.Now().Add(c.pause), minReadBytes
}

// advance moves the cursor to the end of its step, or to the message at which it was held.
func (c *cursor) advance(end head, h *hold) {
	if h == nil {
		c.next, c.head, c.problem, c.pause, c.maxBytes = end.offset, end, nil, 0, min(4*c.maxBytes, maxReadBytes)
		return
	}
	if h.offset > c.next {
		c.pause = 0
	}
	c.next, c.head = h.offset, h.head
	c.wait(h.cause)
}
