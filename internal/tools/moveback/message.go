package moveback

import (
	"bytes"
	"compress/zlib"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/message"
)

// PropertyOrigin names the original in each copy: a queue and an offset, or delayedOrigin and a hash.
const PropertyOrigin = "METAQ_ORIGIN"

const delayedOrigin = "delayed/"

// brokerProperties is the room that RocketMQ needs for the properties that it adds to a delayed message.
const brokerProperties = 512

// dropped are the properties by which RocketMQ would delay, hold or place a copy, and those that describe the original's place.
var dropped = []string{
	message.PropertyDelayLevel, message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs, message.PropertyTimerOutMs,
	message.PropertyTimerEnqueueMs, message.PropertyTimerDequeueMs, message.PropertyTimerRollTimes, message.PropertyHalf, message.PropertyPriority,
	message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyMultiQueueOffset, PropertyOrigin,
}

// unfitError says why RocketMQ cannot take a message. Its text is the same for all such messages.
type unfitError string

func (e unfitError) Error() string { return string(e) }

// wasDelayed reports whether a message of a queue was a delayed one.
func wasDelayed(r *message.Record) bool {
	return source.Property(r, message.PropertyRealTopic) != "" &&
		(source.Property(r, message.PropertyTimerDequeueMs) != "" || source.Property(r, message.PropertyDelayLevel) != "")
}

// originOfDelayed is the same while a message waits and after it has entered its queue. The ID does not suffice: a retry keeps it, and so
// does a message object that a producer changes and sends again.
func originOfDelayed(m *admin.Message) string {
	h := sha256.New()
	fmt.Fprintln(h, m.Born, m.Reconsumed, m.Flag)
	for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
		if name != message.PropertyTimerOutMs && name != message.PropertyTimerEnqueueMs && name != message.PropertyTimerDequeueMs &&
			name != message.PropertyMultiQueueOffset {
			fmt.Fprintf(h, "%q%q", name, m.Properties[name])
		}
	}
	h.Write(m.Body)
	return fmt.Sprintf("%s%.16x", delayedOrigin, h.Sum(nil))
}

// recordOf converts a message that package admin has decoded.
func recordOf(m *admin.Message) *message.Record {
	r := &message.Record{Body: m.Body, Flag: m.Flag, SysFlag: m.SysFlag, ReconsumeTimes: m.Reconsumed, BornTime: m.Born}
	for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
		r.Properties = message.AppendProperty(r.Properties, name, m.Properties[name])
	}
	if m.Packed == "" && r.SysFlag&message.FlagCompressed != 0 && m.Properties[largebody.Property] == "" {
		setCompressed(r, m.Body)
	}
	return r
}

// setCompressed gives a record a body in zlib, which all clients read.
func setCompressed(r *message.Record, body []byte) {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	_, _ = w.Write(body) // a buffer does not fail
	_ = w.Close()
	r.Body, r.SysFlag = out.Bytes(), r.SysFlag&^message.FlagCompressionMask|message.FlagCompressed|message.FlagCompressionZLIB
}

// convert makes the copy of a record for a queue. Errors: unfitError.
func (p *Plan) convert(ctx context.Context, q *queue, original *message.Record, origin string) (*message.Record, error) {
	r := *overflow.Whole(original)
	r.SysFlag &= message.FlagCompressed | message.FlagCompressionMask
	r.Properties = message.AppendProperty(message.AppendWithout(nil, r.Properties, dropped...), PropertyOrigin, origin)
	if err := p.inlineBody(ctx, &r); err != nil {
		return nil, err
	}
	if len(r.Body) == 0 { // RocketMQ refuses an empty body, but not one that is empty after decompression
		setCompressed(&r, nil)
	}
	switch b := q.broker; {
	case len(r.Body) > b.maxBody:
		return nil, unfitError(fmt.Sprintf("the body exceeds %d bytes; raise maxMessageSize on %s", b.maxBody, b.Name))
	case len(r.Properties) > message.MaxProperties-brokerProperties:
		return nil, unfitError(fmt.Sprintf("the properties exceed %d bytes, which is RocketMQ's limit", message.MaxProperties-brokerProperties))
	case q.compacted && source.Property(&r, message.PropertyKeys) == "":
		return nil, unfitError("RocketMQ needs a key in a compacted topic")
	}
	return &r, nil
}

// inlineBody replaces a reference to pieces in MetaQ by the body. A reference to the application's own store stays valid.
func (p *Plan) inlineBody(ctx context.Context, r *message.Record) error {
	var ref largebody.Reference
	if source.Property(r, largebody.Property) == "" || json.Unmarshal(r.Body, &ref) != nil || len(ref.Pieces) == 0 {
		return nil //nolint:nilerr // a body that is no reference is copied as it is
	}
	body, err := largebody.Reader{Pull: func(ctx context.Context, at largebody.Piece) ([]byte, error) {
		pulled, err := p.Source.PullRecords(ctx, admin.ConsumerGroup, admin.Queue{Topic: largebody.Topic, Broker: at.Broker, ID: at.Queue}, at.Offset, 1, 0)
		return pulled.Bytes, err
	}}.Open(ctx, r.Body, r.SysFlag, r.Properties)
	if errors.Is(err, largebody.ErrLost) {
		return unfitError("the large body is no longer in the topic " + largebody.Topic)
	}
	r.Properties = message.AppendWithout(nil, r.Properties, largebody.Property)
	setCompressed(r, body)
	return err
}

// delay gives a copy the property by which a broker delivers it at a time or later. Errors: unfitError.
func (b *broker) delay(r *message.Record, due, now time.Time) error {
	left := due.Sub(now)
	longer := slices.DeleteFunc(slices.Clone(b.levels), func(level time.Duration) bool { return level < left })
	switch {
	case left <= 0:
	case b.precision > 0 && left+2*b.precision > b.maxDelay:
		return unfitError(fmt.Sprintf("the delay exceeds %v; raise timerMaxDelaySec on %s", b.maxDelay, b.Name))
	case b.precision > 0: // RocketMQ rounds the time down, and an exact multiple by a whole step
		step := b.precision.Milliseconds()
		r.Properties = message.AppendProperty(r.Properties, message.PropertyTimerDeliverMs, strconv.FormatInt((due.UnixMilli()+step-1)/step*step+1, 10))
	case len(longer) == 0:
		return unfitError(fmt.Sprintf("the delay exceeds the longest level; add one to messageDelayLevel on %s", b.Name))
	default:
		r.Properties = message.AppendProperty(r.Properties, message.PropertyDelayLevel, strconv.Itoa(slices.Index(b.levels, slices.Min(longer))+1))
	}
	return nil
}

// dueOf returns when a broker delivers a message of its topics for delays.
func (b *broker) dueOf(parked *message.Record) time.Time {
	if string(parked.Topic) == message.TopicSchedule && len(b.levels) > 0 {
		return time.UnixMilli(parked.StoreTime).Add(b.levels[min(int(parked.QueueID), len(b.levels)-1)])
	}
	ms, _ := strconv.ParseInt(source.Property(parked, message.PropertyTimerDeliverMs), 10, 64) // each copy has it
	return time.UnixMilli(ms)
}
