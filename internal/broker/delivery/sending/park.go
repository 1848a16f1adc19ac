package sending

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// parking describes where a message waits before its delivery, and for what: a time, or the decision of its producer.
type parking struct {
	in     *destination // nil: not at all
	queue  int32
	due    int64 // ms
	half   bool
	sender txn.Sender // of a half message
}

func (p *parking) on() bool { return p.in != nil }

// appendProperty appends the property that says what the message with a unique key waits for.
func (p *parking) appendProperty(dst []byte, props int, key []byte) []byte {
	if p.half {
		if p.sender != 0 {
			dst = AppendNumber(dst, props, txn.PropertySender, int64(p.sender))
		}
		return message.AppendPropertyAt(dst, props, message.PropertyTransactionID, key)
	}
	return AppendNumber(dst, props, message.PropertyTimerOutMs, p.due)
}

// AppendNumber appends a property to properties that begin at dst[props].
func AppendNumber(dst []byte, props int, name string, n int64) []byte {
	var buf [20]byte
	return message.AppendPropertyAt(dst, props, name, strconv.AppendInt(buf[:0], n, 10))
}

// sendTimed parks a message that is to be delivered later, or sends it at once when its time has come.
func (p *Pass) sendTimed(r *Request, d *destination, queueID int32, info *scanned) (Ticket, error) {
	park, err := p.parkingOf(r, info)
	if err != nil {
		return Ticket{}, err
	}
	if n := p.timers.Len(); park.on() && n >= p.tx.Config.MaxTimers && !r.internal && r.Reconsumed == 0 && r.accepted == 0 { // only new messages
		return Ticket{}, refusal.New(refusal.Busy, "[OVERLOAD]system busy: %d messages wait for their time, the limit is %d (max-timers)", n, p.tx.Config.MaxTimers)
	}
	ticket, err := p.add(r, d, queueID, info, &park)
	if err == nil && park.on() && !d.trial {
		d.countParked(r, 1)
	}
	if err == nil && park.on() && !r.internal && !d.trial {
		p.meters.Stats.Timings.Observe(metrics.Delay, time.Duration(max(park.due-p.store.Now(), 0))*time.Millisecond, 1)
	}
	return ticket, err
}

// countParked counts a delayed message towards its topic, with the sign -1 at its delivery. Its properties change in between.
func (d *destination) countParked(r *Request, sign int64) {
	if d.queues != nil {
		d.queues.Parked.Add(sign * int64(len(r.Body)+memberOverhead))
	}
}

// parkingOf decides when and where: a delay level beats the timer properties, and
// of those the first in the order seconds, milliseconds, absolute time counts.
func (p *Pass) parkingOf(r *Request, info *scanned) (parking, error) {
	now := p.store.Now()
	start := min(cmp.Or(r.accepted, now), now) // of a delay
	if info.delay > 0 {
		if info.timer != 0 { // it does not count, and is not to be seen
			r.Properties = withoutTimer(r.Properties)
			*info = scan(r.Properties)
		}
		level := min(int(info.delay), len(p.tx.Config.DelayLevels))
		return p.park(message.TopicSchedule, int32(level-1), start+p.tx.Config.DelayLevels[level-1].Milliseconds())
	}
	text := r.Properties[info.timerAt : info.timerAt+info.timerLen]
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil && r.internal { // it was accepted by a version that did not know the property
		return parking{}, nil
	}
	if err != nil {
		name := r.Properties[bytes.LastIndexByte(r.Properties[:info.timerAt], 2)+1 : info.timerAt-1]
		return parking{}, refusal.New(refusal.MessageIllegal, "timer property %q is not a number (%s)", text, name)
	}
	due := n
	limit := p.tx.Config.MaxTimer.Milliseconds()
	switch info.timer { // nothing overflows: what is past is past, and what is too far is too far
	case 1:
		due = start + min(max(n, 0), limit/1000+1)*1000
	case 2:
		due = start + min(max(n, 0), limit+1)
	}
	if due <= now {
		return parking{}, nil
	}
	if due-now > limit && !r.internal {
		return parking{}, &refusal.Error{
			Reason: refusal.MessageIllegal, Setting: "max-delay",
			Text: fmt.Sprintf("timer message illegal, the delay time should not be bigger than the max delay %dms (max-delay)", limit),
		}
	}
	return p.park(message.TopicTimer, 0, due)
}

// DelayedBy replaces every delay in the properties of a retry.
func DelayedBy(props []byte, ms int64) []byte {
	return AppendNumber(message.AppendWithout(nil, withoutTimer(props), message.PropertyDelayLevel, failure.PropertyAfter), 0, message.PropertyTimerDelayMs, ms)
}

func withoutTimer(props []byte) []byte {
	for _, name := range []string{message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs} {
		props = message.AppendWithout(nil, props, name)
	}
	return props
}

func (p *Pass) park(topic string, queue int32, due int64) (parking, error) {
	in := p.find([]byte(topic))
	if in == nil || len(in.queues.Queues) == 0 {
		return parking{}, refusal.New(refusal.Internal, "topic %s for delayed messages is missing", topic)
	}
	last := int32(len(in.queues.Queues) - 1) // levels that were added since the start have none of their own
	return parking{in: in, queue: min(queue, last), due: due}, nil
}
