package client

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// lease is what a Receiver knows of a message that it has, and tells the server about it: its receipt (POP_CK).
type lease struct {
	from   *source
	kind   int64 // of topic: 0 that of the source, 1 and 2 the group's retry topics of it
	queue  int32
	offset int64
	done   func(error) // tells the observers what became of it

	// The following are guarded by the receiver's mu.
	start, popped, invisible, revive int64 // as the server has said

	got     time.Time     // when it came
	until   time.Time     // when somebody else may get it, or a little later
	held    int           // calls that are about it: it is not renewed meanwhile
	renewal chan struct{} // closed when the renewal that is under way is over, or nil
}

// read takes what the answer to a pop says.
func (s *source) read(k *cluster.Link, cmd *protocol.Command) ([]*Delivery, error) {
	switch cmd.Code {
	case protocol.RespSuccess:
	case protocol.RespPollingTimeout:
		return nil, nil
	default:
		return nil, serverError(protocol.ReqPopMessage, k.Addr, cmd)
	}
	var h protocol.PopMessageResponse
	if err := h.Decode(&cmd.Ext); err != nil {
		return nil, fmt.Errorf("read answer of %s: %w", k.Addr, err)
	}
	body := slices.Clone(cmd.Body) // the answer's memory is used again
	count := 0
	for b := body; len(b) > 0; count++ {
		n, err := message.RecordSize(b)
		if err != nil {
			return nil, fmt.Errorf("read message %d of an answer: %w", count, err)
		}
		b = b[n:]
	}
	now := time.Now()
	got, ds, leases := make([]*Delivery, 0, count), make([]Delivery, count), make([]lease, count)
	for i := range count {
		var rec message.Record
		n, err := rec.Parse(body)
		if err != nil {
			return nil, fmt.Errorf("read message %d of an answer: %w", i, err)
		}
		body = body[n:]
		d, l := &ds[i], &leases[i]
		l.from, l.got, l.until = s, now, now.Add(s.r.m.o.invisible)
		d.lease = l
		d.fill(&rec)
		d.Topic, d.Broker = s.r.m.c.o.ns.Unwrap(s.sub.Topic), s.Name
		if err := l.fill(&h, &rec, &leases[max(i-1, 0)]); err != nil {
			return nil, fmt.Errorf("read receipt of message %s from %s: %w", d.ID(), k.Addr, err)
		}
		if s.r.m.o.ordered {
			d.Attempt = l.attempt(h.OrderCountInfo)
		} else if l.kind == popTopic && message.IsDLQTopic(s.sub.Topic) {
			d.Attempt = 1 // the others were those of the group that gave it up
		}
		if !wanted(s.sub, d) {
			_ = k.Oneway(s.r.m.c.links.Request(protocol.ReqAckMessage, l.ackRequest(), nil)) // else it comes again, and is left out again
			continue
		}
		got = append(got, d)
	}
	return got, nil
}

// maxSpread is how far apart messages may be that one pop gives of a queue: acknowledgements have a bit for each offset between them.
const maxSpread = 1 << 20

// fill takes the receipt of a message: servers write it into those from retry topics, and give the parts of the others. last is that of the one before,
// which mostly is from the same queue.
func (l *lease) fill(h *protocol.PopMessageResponse, rec *message.Record, last *lease) error {
	if text, ok := message.Property(rec.Properties, message.PropertyPopReceipt); ok {
		if err := l.parse(string(text)); err != nil {
			return err
		}
	} else {
		l.queue, l.offset, l.kind = rec.QueueID, int64(rec.QueueOffset), l.from.kindOf(rec.Topic)
		l.popped, l.invisible, l.revive = h.PopTime, h.InvisibleTime, int64(h.ReviveQid)
		if last != l && last.queue == l.queue && last.kind == l.kind {
			l.start = last.start
		} else if l.start, ok = valueOf(h.StartOffsetInfo, l.key()); !ok {
			return fmt.Errorf("startOffsetInfo %q does not have queue %s", h.StartOffsetInfo, l.key())
		}
	}
	if l.start < 0 || l.offset < l.start || l.offset-l.start >= maxSpread {
		return fmt.Errorf("offset %d does not fit a pop that begins with %d", l.offset, l.start)
	}
	return nil
}

// parse reads a receipt: start offset, time of the pop, invisible time, revive queue, kind of topic, broker, queue, offset.
func (l *lease) parse(text string) error {
	parts := strings.Split(text, " ")
	if len(parts) != 8 {
		return fmt.Errorf("%q does not have eight parts", text)
	}
	queue := int64(0)
	for i, into := range [...]*int64{&l.start, &l.popped, &l.invisible, &l.revive, &l.kind, nil, &queue, &l.offset} {
		if into == nil {
			continue
		}
		var err error
		if *into, err = strconv.ParseInt(parts[i], 10, 64); err != nil {
			return fmt.Errorf("part %d of %q: %w", i, text, err)
		}
	}
	l.queue = int32(queue)
	return nil
}

// Kinds of topics in receipts.
const (
	popTopic = iota
	popRetry
	popRetryV2
)

// kindOf is what kind of topic a message was popped from.
func (s *source) kindOf(topic []byte) int64 {
	switch string(topic) {
	case s.sub.Topic:
	case message.PopRetryTopic(s.r.m.group, s.sub.Topic):
		return popRetry
	case message.PopRetryTopicV2(s.r.m.group, s.sub.Topic):
		return popRetryV2
	}
	return popTopic
}

// topic is where the message lies.
func (l *lease) topic() string {
	group, topic := l.from.r.m.group, l.from.sub.Topic
	switch l.kind {
	case popRetry:
		return message.PopRetryTopic(group, topic)
	case popRetryV2:
		return message.PopRetryTopicV2(group, topic)
	}
	return topic
}

// key names the message's queue in the header of an answer.
func (l *lease) key() string { return strconv.FormatInt(l.kind, 10) + " " + strconv.Itoa(int(l.queue)) }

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

// attempt is which one it is of a message that was popped in order: it stays in its queue, and the header counts.
func (l *lease) attempt(counts []byte) int {
	n, ok := valueOf(counts, fmt.Sprintf("%d qo%d%%%d", l.kind, l.queue, l.offset))
	if !ok {
		n, _ = valueOf(counts, l.key())
	}
	return int(n) + 1
}

// receipt is the text of it.
func (l *lease) receipt() []byte {
	return fmt.Appendf(nil, "%d %d %d %d %d %s %d %d", l.start, l.popped, l.invisible, l.revive, l.kind, l.from.Name, l.queue, l.offset)
}
