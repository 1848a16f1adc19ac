package source

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// The groups under which a broker records its progress in its system topics.
const (
	transactionGroup = "CID_RMQ_SYS_TRANS"
	reviveGroup      = "CID_RMQ_SYS_REVIVE_GROUP"
	revivePrefix     = "rmq_sys_REVIVE_LOG_"
)

// Delayed finds the delayed messages that a broker may not have delivered yet. Each round reads only what the last one has not.
type Delayed struct {
	b         *Broker
	levels    []time.Duration
	precision int64 // of the timer wheel, ms

	read     map[Queue]int64
	recalled map[string]bool // TIMER_DEL_UNIQKEY

	// Of the current round.
	schedule, wheel []*Range
	firedUntil      int64 // the wheel has delivered what was due before, ms
	enqueued        int64 // offset in the timer topic up to which the wheel knows the messages

	popsUntil int64 // when the last checkpoint of a pop leaves the wheel, ms
}

// DelayLevels reads the setting messageDelayLevel.
func DelayLevels(settings map[string]string) (levels []time.Duration, err error) {
	for text := range strings.FieldsSeq(settings["messageDelayLevel"]) {
		d, err := units.ParseDuration(text)
		if err != nil {
			return nil, fmt.Errorf("messageDelayLevel: %w", err)
		}
		levels = append(levels, d)
	}
	return levels, nil
}

// Delayed returns a scanner of delayed messages that begins at the oldest message.
func (b *Broker) Delayed(ctx context.Context) (*Delayed, error) {
	settings, err := b.Settings(ctx)
	if err != nil {
		return nil, err
	}
	d := &Delayed{b: b, read: map[Queue]int64{}, recalled: map[string]bool{}}
	d.precision, _ = strconv.ParseInt(settings["timerPrecisionMs"], 10, 64) // without a wheel there is none
	d.levels, err = DelayLevels(settings)
	return d, err
}

// BeginRound begins a round by recording the broker's current state.
func (d *Delayed) BeginRound(ctx context.Context) (err error) {
	b := d.b
	delivered, err := ask[struct {
		Offsets map[int32]int64 `json:"offsetTable"` // by level
	}](ctx, b.c, b.Address, protocol.ReqGetAllDelayOffset, nil)
	if err != nil {
		return err
	}
	if d.schedule, err = b.Bounds(ctx, message.TopicSchedule); err != nil {
		return err
	}
	if d.wheel, err = b.Bounds(ctx, message.TopicTimer); err != nil {
		return err
	}
	for _, r := range d.schedule {
		r.Next = max(r.Next, delivered.Offsets[r.ID+1])
	}
	for _, r := range slices.Concat(d.schedule, d.wheel) {
		r.Next = max(r.Next, d.read[r.Queue])
	}
	if len(d.wheel) == 0 {
		return nil
	}
	checkpoint, err := b.c.call(ctx, b.Address, protocol.ReqGetTimerCheckPoint, nil, nil)
	if err != nil {
		return err
	}
	if len(checkpoint.Body) < 24 {
		return fmt.Errorf("the timer checkpoint of %s has %d bytes", b.Address, len(checkpoint.Body))
	}
	d.firedUntil, d.enqueued = int64(binary.BigEndian.Uint64(checkpoint.Body)), int64(binary.BigEndian.Uint64(checkpoint.Body[16:]))
	return nil
}

// Read ends a round. It visits each recall, and each message that may be pending, with its time in the property TIMER_OUT_MS.
func (d *Delayed) Read(ctx context.Context, visit func(*message.Record) error) error {
	var again []*Range
	for _, r := range d.wheel {
		again = append(again, new(*r))
	}
	err := d.b.Read(ctx, again, Visitor{Message: func(rec *message.Record, _ []byte) error { // a recall comes after its message
		if key := Property(rec, message.PropertyTimerDeleteKey); key != "" && d.mayBePending(rec) {
			d.recalled[key] = true
		}
		return nil
	}})
	if err != nil {
		return err
	}
	all := slices.Concat(d.schedule, d.wheel)
	err = d.b.Read(ctx, all, Visitor{Message: func(rec *message.Record, _ []byte) error {
		due, pending := d.due(rec)
		if !pending {
			return nil
		}
		rec.Properties = message.AppendWithout(nil, rec.Properties, message.PropertyTimerOutMs)
		rec.Properties = message.AppendPropertyAt(rec.Properties, 0, message.PropertyTimerOutMs, strconv.FormatInt(due, 10))
		return visit(rec)
	}})
	for _, r := range all {
		d.read[r.Queue] = r.Next
	}
	return err
}

// Property returns the value of a message property, or "".
func Property(rec *message.Record, name string) string {
	value, _ := message.Property(rec.Properties, name)
	return string(value)
}

func number(rec *message.Record, name string) int64 {
	n, _ := strconv.ParseInt(Property(rec, name), 10, 64)
	return n
}

// mayBePending is false for a record of the timer topic that the wheel has dealt with.
func (d *Delayed) mayBePending(rec *message.Record) bool {
	return int64(rec.QueueOffset) >= d.enqueued || number(rec, message.PropertyTimerOutMs) >= d.firedUntil
}

func (d *Delayed) due(rec *message.Record) (due int64, pending bool) {
	if string(rec.Topic) == message.TopicSchedule {
		if len(d.levels) == 0 {
			return rec.StoreTime, true
		}
		return rec.StoreTime + d.levels[min(int(rec.QueueID), len(d.levels)-1)].Milliseconds(), true
	}
	topic, key := Property(rec, message.PropertyRealTopic), Property(rec, message.PropertyUniqueKey)
	slot := number(rec, message.PropertyTimerOutMs) // the wheel has rounded the time down
	switch asked := number(rec, message.PropertyTimerDeliverMs); {
	case !d.mayBePending(rec):
	case strings.HasPrefix(topic, revivePrefix):
		d.popsUntil = max(d.popsUntil, slot)
	case Property(rec, message.PropertyTimerDeleteKey) != "":
		return slot, true
	case d.recalled[topic+"+"+key] || d.recalled[key]:
	case asked > slot && asked <= slot+d.precision:
		return asked, true
	default:
		return slot + d.precision, true
	}
	return 0, false
}

// PopsOutstanding reports whether the broker may still make retries of popped messages. It is as current as the last round.
func (d *Delayed) PopsOutstanding(ctx context.Context) (outstanding bool, err error) {
	if d.popsUntil > 0 && d.popsUntil >= d.firedUntil {
		return true, nil
	}
	offsets, err := d.b.Offsets(ctx)
	if err != nil {
		return false, err
	}
	topic := revivePrefix + d.b.Cluster
	err = d.b.readFrom(ctx, topic, offsets[Subscription{reviveGroup, topic}], 1, func(rec *message.Record) error {
		outstanding = outstanding || Property(rec, message.PropertyTags) == "ck"
		return nil
	})
	return outstanding, err
}

// readFrom reads a topic of the broker from some offsets. step is 1 where those name the last processed message, and 0 where they name the next.
func (b *Broker) readFrom(ctx context.Context, topic string, offsets map[int32]int64, step int64, visit func(*message.Record) error) error {
	ranges, err := b.Bounds(ctx, topic)
	for _, r := range ranges {
		if at, ok := offsets[r.ID]; ok {
			r.Next = max(r.Next, at+step)
		}
	}
	if err != nil {
		return err
	}
	return b.Read(ctx, ranges, Visitor{Message: func(rec *message.Record, _ []byte) error { return visit(rec) }})
}

// OpenTransactions visits the half messages that have no decision. The committed message of any other is in its queue when it returns.
func (b *Broker) OpenTransactions(ctx context.Context, visit func(*message.Record) error) error {
	offsets, err := b.Offsets(ctx)
	if err != nil {
		return err
	}
	decided := map[int64]bool{}
	err = b.readFrom(ctx, message.TopicHalfOp, offsets[Subscription{transactionGroup, message.TopicHalfOp}], 0, func(rec *message.Record) error {
		for text := range strings.SplitSeq(string(rec.Body), ",") {
			if offset, err := strconv.ParseInt(text, 10, 64); err == nil {
				decided[offset] = true
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return b.readFrom(ctx, message.TopicHalf, offsets[Subscription{transactionGroup, message.TopicHalf}], 0, func(rec *message.Record) error {
		first, err := strconv.ParseInt(Property(rec, message.PropertyPreparedQueueOffset), 10, 64) // the broker has written the half message again
		if decided[int64(rec.QueueOffset)] || err == nil && decided[first] {
			return nil
		}
		return visit(rec)
	})
}
