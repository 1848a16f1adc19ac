package receipt

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Source is a topic that a group pops at one broker, by the names that the servers know.
type Source struct{ Group, Topic, Broker string }

// Receipt identifies the lease of one popped message to the server.
type Receipt struct {
	Source *Source
	Queue  int32
	Offset int64

	kind                             int64
	start, popped, invisible, revive int64 // as the server has said last
}

// Kinds of topics: that of the source, and the group's retry topics of it.
const (
	popTopic = iota
	popRetry
	popRetryV2
)

// maxSpread is how far apart messages may be that one pop gives of a queue: acknowledgements have a bit for each offset between them.
const maxSpread = 1 << 20

// Read extracts a message's receipt. Servers write it into messages from retry topics; for others it is assembled from the response header.
// last is the previous message's receipt, which is usually from the same queue.
func (r *Receipt) Read(h *protocol.PopMessageResponse, rec *message.Record, last *Receipt) error {
	if text, ok := message.Property(rec.Properties, message.PropertyPopReceipt); ok {
		if err := r.parse(string(text)); err != nil {
			return err
		}
	} else {
		r.Queue, r.Offset, r.kind = rec.QueueID, int64(rec.QueueOffset), r.Source.kindOf(rec.Topic)
		r.popped, r.invisible, r.revive = h.PopTime, h.InvisibleTime, int64(h.ReviveQid)
		if last != r && last.Queue == r.Queue && last.kind == r.kind {
			r.start = last.start
		} else if r.start, ok = valueOf(h.StartOffsetInfo, r.key()); !ok {
			return fmt.Errorf("startOffsetInfo %q does not have queue %s", h.StartOffsetInfo, r.key())
		}
	}
	if r.start < 0 || r.Offset < r.start || r.Offset-r.start >= maxSpread {
		return fmt.Errorf("offset %d does not fit a pop that begins with %d", r.Offset, r.start)
	}
	return nil
}

// parse reads a receipt: start offset, time of the pop, invisible time, revive queue, kind of topic, broker, queue, offset.
func (r *Receipt) parse(text string) error {
	parts := strings.Split(text, " ")
	if len(parts) != 8 {
		return fmt.Errorf("%q does not have eight parts", text)
	}
	queue := int64(0)
	for i, into := range [...]*int64{&r.start, &r.popped, &r.invisible, &r.revive, &r.kind, nil, &queue, &r.Offset} {
		if into == nil {
			continue
		}
		var err error
		if *into, err = strconv.ParseInt(parts[i], 10, 64); err != nil {
			return fmt.Errorf("part %d of %q: %w", i, text, err)
		}
	}
	r.Queue = int32(queue)
	return nil
}

func (r *Receipt) text() []byte {
	return fmt.Appendf(nil, "%d %d %d %d %d %s %d %d", r.start, r.popped, r.invisible, r.revive, r.kind, r.Source.Broker, r.Queue, r.Offset)
}

func (s *Source) kindOf(topic []byte) int64 {
	switch string(topic) {
	case s.Topic:
	case message.PopRetryTopic(s.Group, s.Topic):
		return popRetry
	case message.PopRetryTopicV2(s.Group, s.Topic):
		return popRetryV2
	}
	return popTopic
}

// IsRetry says whether the message lies in a retry topic.
func (r *Receipt) IsRetry() bool { return r.kind != popTopic }

// topic is where the message lies.
func (r *Receipt) topic() []byte {
	switch s := r.Source; r.kind {
	case popRetry:
		return []byte(message.PopRetryTopic(s.Group, s.Topic))
	case popRetryV2:
		return []byte(message.PopRetryTopicV2(s.Group, s.Topic))
	}
	return []byte(r.Source.Topic)
}

// key names the message's queue in the header of an answer.
func (r *Receipt) key() string {
	return strconv.FormatInt(r.kind, 10) + " " + strconv.Itoa(int(r.Queue))
}

// valueOf finds a number in "key number;key number…".
func valueOf(list []byte, key string) (int64, bool) {
	for part := range strings.SplitSeq(string(list), ";") {
		if text, ok := strings.CutPrefix(part, key+" "); ok {
			n, err := strconv.ParseInt(text, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

// Attempt returns the delivery attempt of a message from an ordered pop. Such a message stays in its queue, so the count is in the header.
func (r *Receipt) Attempt(counts []byte) int {
	n, ok := valueOf(counts, fmt.Sprintf("%d qo%d%%%d", r.kind, r.Queue, r.Offset))
	if !ok {
		n, _ = valueOf(counts, r.key())
	}
	return int(n) + 1
}

// Ack is the request that acknowledges the message.
func (r *Receipt) Ack() *protocol.AckMessageRequest {
	return &protocol.AckMessageRequest{
		ConsumerGroup: []byte(r.Source.Group), Topic: r.topic(), QueueId: r.Queue, ExtraInfo: r.text(), Offset: r.Offset, Bname: []byte(r.Source.Broker),
	}
}

// XA is the message's part of a transaction.
func (r *Receipt) XA() protocol.XAReceipt {
	return protocol.XAReceipt{Group: []byte(r.Source.Group), Topic: r.topic(), Text: r.text()}
}

// Hide returns the request that changes the message's invisibility time to d.
func (r *Receipt) Hide(d time.Duration) *protocol.ChangeInvisibleTimeRequest {
	return &protocol.ChangeInvisibleTimeRequest{
		ConsumerGroup: []byte(r.Source.Group), Topic: r.topic(), QueueId: r.Queue, ExtraInfo: r.text(), Offset: r.Offset,
		InvisibleTime: d.Milliseconds(), Bname: []byte(r.Source.Broker),
	}
}

// Hidden updates the receipt from the response to a Hide request.
func (r *Receipt) Hidden(h *protocol.ChangeInvisibleTimeResponse) {
	r.start, r.popped, r.invisible, r.revive = r.Offset, h.PopTime, h.InvisibleTime, int64(h.ReviveQid)
}

// AckAll is the request that acknowledges messages of one broker. It has one entry for what came of a queue with one pop.
func AckAll(receipts []*Receipt) *protocol.BatchAckRequest {
	req := &protocol.BatchAckRequest{BrokerName: receipts[0].Source.Broker}
	by := map[Receipt]int{}
	for _, r := range receipts {
		pop := *r
		pop.Offset = 0
		at, ok := by[pop]
		if !ok {
			at = len(req.Acks)
			by[pop] = at
			req.Acks = append(req.Acks, protocol.BatchAck{
				ConsumerGroup: r.Source.Group, Topic: r.Source.Topic, Retry: string('0' + rune(r.kind)), QueueId: r.Queue, ReviveQueueId: int32(r.revive),
				StartOffset: r.start, PopTime: r.popped, InvisibleTime: r.invisible,
			})
		}
		a := &req.Acks[at]
		bit := r.Offset - r.start
		for int64(len(a.Bits)) <= bit/8 {
			a.Bits = append(a.Bits, 0)
		}
		a.Bits[bit/8] |= 1 << (bit % 8)
	}
	return req
}
