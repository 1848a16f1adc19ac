package pulling

import (
	"encoding/binary"

	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Status says what a pull found.
type Status byte

// The statuses; they are those of RocketMQ's GetMessageStatus.
const (
	Found Status = iota
	NoMatchedMessage
	MessageWasRemoving
	OffsetOverflowOne
	OffsetOverflowBadly
	OffsetTooSmall
	NoMessageInQueue
	OffsetReset
)

// Result is what a pull found: bounds of the queue, where to go on, and which records.
type Result struct {
	Status       Status
	Asked, Next  message.QueueOffset // where the pull began, and where the next one is to
	Min, Max     message.QueueOffset
	Stable       message.QueueOffset // see [queue.Queue.StableEnd]
	TopicSysFlag int32
	GroupSysFlag int32
	Count        int   // of records
	Aborted      int64 // offsets between Asked and Next that belong to aborted transactions
}

// Idle reports whether the pull is at the end of its queue, so that it should wait.
func (r *Result) Idle() bool {
	return r.Status == OffsetOverflowOne || r.Status == NoMessageInQueue && r.Asked == 0
}

// Pulled is the result of a pull with access to its records, which are copied only once: from the log to the caller's buffer.
type Pulled struct {
	Result
	pass    *Pass
	pull    *pull
	records []byte // if they had to be read from the disk
}

// answerOf begins the pass's next answer.
func (p *Pass) answerOf(q *pull, res Result) *Pulled {
	a := &p.answer
	a.Result, a.pass, a.pull = res, p, q
	return a
}

// picked completes an answer with what the picker has chosen.
func (a *Pulled) picked(next message.QueueOffset) {
	if q := a.pull; q.share == nil {
		q.setNext(next)
	} else {
		// After a rebalance a member may have two pulls in a queue. The slower one must not offer other subgroups what the faster one has got.
		q.reader.setNext(next)
		q.cursor.advance(next)
	}
	a.Aborted = a.pull.Queue.Isolation().CountAborted(a.Asked, next)
	switch a.Next, a.Count = next, len(a.pass.picker.Entries); {
	case a.pull.LeftToOther && next == a.pull.Offset:
		a.Status = OffsetOverflowOne
	case a.Count == 0:
		a.Status = NoMatchedMessage
	default:
		a.Status = Found
	}
}

// Bytes is the size of the records.
func (a *Pulled) Bytes() (n int) {
	entries := a.pass.picker.Entries[:a.Count]
	for i := range entries {
		n += int(entries[i].Size)
	}
	return n
}

// AppendRecords appends the records in the classic encoding, and counts them as delivered. ErrCold, with dst as it was: they have left the memory.
func (a *Pulled) AppendRecords(dst []byte) ([]byte, error) { return a.AppendAs(dst, nil) }

// AppendAs is AppendRecords in the forms that a connection takes, unless that is nil.
func (a *Pulled) AppendAs(dst []byte, forms *store.Answer) (_ []byte, err error) {
	p, start := a.pass, len(dst)
	switch {
	case a.Status != Found:
		p.meters.Stats.EmptyPulls.Add(1)
		return dst, nil
	case a.records != nil:
		dst = append(dst, a.records...)
	case forms != nil && !a.pull.dest.Queues.Light():
		dst, err = p.store.AppendAnswer(dst, p.picker.Entries, forms)
	default:
		dst, err = p.store.AppendRecords(dst, p.picker.Entries, true)
	}
	if err != nil {
		return dst, err
	}
	size := a.Bytes()
	if a.pull.dest.Queues.Light() {
		setLightOffsets(dst[start:], p.picker.Entries)
	}
	p.gets.Count(a.pull.dest.Config.Name, a.pull.group.Name, a.Count, size).Pulled(dst[start:])
	delivery := readgate.Delivery{Messages: a.Count, Bytes: size}
	if !message.IsRetryTopic(a.pull.dest.Config.Name) {
		delivery.First = a.Count
	}
	a.pull.admitted.Delivered(a.pull.asReader(), delivery)
	p.meters.Stats.Pulled.Add(int64(a.Count))
	p.meters.Stats.PulledBytes.Add(int64(size))
	return dst, nil
}

// setLightOffsets writes the offsets in a light queue into its records, because clients commit the offset that they find in a message.
func setLightOffsets(records []byte, entries []queue.Entry) {
	for _, e := range entries {
		binary.BigEndian.PutUint64(records[message.RecordQueueOffsetAt:], uint64(e.Offset))
		binary.BigEndian.PutUint32(records[message.RecordQueueIDAt:], 0)
		records = records[e.Size:]
	}
}
