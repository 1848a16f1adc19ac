package pop

import (
	"math/bits"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// renewable reports whether no client has changed the time of the lease.
func (l *lease) renewable() bool { return !l.single || l.fresh }

// foldRenew extends whole leases: the messages of one lease went to one receiver.
func (v *View) foldRenew(c *entry.RenewPops) {
	t := v.find([]byte(c.Group), []byte(c.Topic))
	for _, a := range c.Items {
		q := t.queue(a.Queue)
		for rest := a.Bits; q != nil && rest != 0; rest &= rest - 1 {
			off := a.Base + message.QueueOffset(bits.TrailingZeros64(rest))
			if l := q.find(off); l.renews(a.Time) && l.due < c.Until {
				l.due = c.Until
				l.in.Fix(l.at)
				q.markDirty()
			} else if o := q.order; o.renews(off, a.Time) && o.due < c.Until {
				o.due = c.Until
				q.markDirty()
			}
		}
	}
}

// renews reports whether a receipt with a time extends the lease, which may be nil.
func (l *lease) renews(time int64) bool {
	return l != nil && !l.ended && l.named(time) && l.renewable()
}

// Renewable reports whether RenewPops would extend the lease of a message, by the receipt of a pop at a time.
func (v *View) Renewable(group, topic []byte, queue int32, off message.QueueOffset, time int64) bool {
	q := v.find(group, topic).queue(queue)
	return q != nil && (q.find(off).renews(time) || q.order.renews(off, time))
}

// Leased returns the message that a receipt names, unless it has been acknowledged, returned or popped again. Its time may be over.
func (v *View) Leased(group, topic []byte, queue int32, off message.QueueOffset, time int64) (e Ended, ok bool) {
	q := v.find(group, topic).queue(queue)
	if q == nil {
		return e, false
	}
	l := q.find(off)
	if l == nil || !l.named(time) {
		return e, false
	}
	return l.message(int(off - l.base)), true
}
