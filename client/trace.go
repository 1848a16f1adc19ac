package client

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// tracer writes what becomes of messages to a trace topic, in the form of RocketMQ's TraceDataEncoder: records that end with the byte 2, of
// fields separated by the byte 1. Several records travel in one message, whose keys are those of the messages that they are about.
type tracer struct {
	p     *Producer
	topic string

	mu    sync.Mutex
	body  []byte
	keys  []string
	count int
	timer *time.Timer // runs while there is something to send
	over  bool
}

// How many records and bytes a trace message has at most, and how long a record waits for others.
const (
	traceRecords = 20
	traceBytes   = 64 << 10
	traceWait    = time.Second
)

// Kinds of messages in traces.
const (
	traceNormal = iota
	traceHalf
	_
	traceDelayed
	traceOrdered
)

// Outcomes of a consumption in traces.
const (
	traceDone      = 0
	traceException = 2
	traceFailed    = 4
)

func (c *Client) beginTrace() error {
	if c.o.trace == "" {
		return nil
	}
	if err := message.ValidTopic(c.o.trace); err != nil {
		return invalid("WithTrace: %w", err)
	}
	p, err := c.newProducer(ProducerGroup("metaq-trace"), FailWhenFull())
	c.tracer = &tracer{p: p, topic: c.o.trace}
	return err
}

// add takes a record, whose last fields may be missing.
func (t *tracer) add(keys []string, fields ...string) {
	t.mu.Lock()
	for i, f := range fields {
		if i > 0 {
			t.body = append(t.body, 1)
		}
		t.body = append(t.body, traceEscape.Replace(f)...)
	}
	t.body = append(t.body, 2)
	t.keys = append(t.keys, keys...)
	t.count++
	if t.count == 1 {
		t.timer = time.AfterFunc(traceWait, t.flush)
	}
	full := t.count >= traceRecords || len(t.body) >= traceBytes
	t.mu.Unlock()
	if full {
		t.flush()
	}
}

// traceEscape keeps what separates records out of them.
var traceEscape = strings.NewReplacer("\x01", " ", "\x02", " ")

// take gives what there is, or nil. mu is held.
func (t *tracer) take() *Message {
	if t.timer != nil {
		t.timer.Stop()
	}
	if t.count == 0 || t.over {
		return nil
	}
	slices.Sort(t.keys)
	m := &Message{Topic: t.topic, Body: t.body, Keys: slices.Compact(t.keys)} // RocketMQ finds a message once for each time it has a key
	t.body, t.keys, t.count = nil, nil, 0
	return m
}

// flush sends what there is.
func (t *tracer) flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.take()
	if m == nil {
		return
	}
	t.p.c.running.Go(func() { // who tells of a message does not wait for the topic of traces to be found
		t.p.SendAsync(remoting.FailFast(t.p.c.ctx), m, func(_ Sent, err error) {
			if err != nil {
				t.p.c.o.log.Debug("traces are lost", "topic", t.topic, "error", err)
			}
		})
	})
}

// close sends the rest and waits for it.
func (t *tracer) close() {
	if t == nil {
		return
	}
	t.mu.Lock()
	m := t.take()
	t.over = true
	t.mu.Unlock()
	if m != nil {
		ctx, cancel := context.WithTimeout(context.Background(), t.p.c.o.timeout)
		defer cancel()
		if _, err := t.p.Send(remoting.FailFast(ctx), m); err != nil {
			t.p.c.o.log.Debug("traces are lost", "topic", t.topic, "error", err)
		}
	}
	t.p.Close()
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func stamp(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

// traceRegion is what RocketMQ's clients call a region that nobody has named.
const traceRegion = "DefaultRegion"

// sent tells what became of a message that was sent.
func (t *tracer) sent(p *Producer, pc *parcel, s Sent, err error, start time.Time) {
	if p == t.p || pc.m.Topic == TopicBodies {
		return
	}
	kind := traceNormal
	switch {
	case pc.sysFlag&message.FlagTransactionMask != 0:
		kind = traceHalf
	case pc.m.delayed():
		kind = traceDelayed
	case pc.m.OrderKey != "":
		kind = traceOrdered
	}
	host := ""
	if b := p.c.routes.Broker(s.Queue.Broker); b != nil {
		host = b.Address()
	}
	keys := strings.Join(pc.m.Keys, " ")
	t.add(append([]string{pc.id}, pc.m.Keys...), "Pub", stamp(start), traceRegion, p.o.group, pc.m.Topic, pc.id, pc.m.Tag, keys, host,
		strconv.Itoa(len(pc.m.Body)), millis(time.Since(start)), strconv.Itoa(kind), s.OffsetID, strconv.FormatBool(err == nil))
}

// ended tells how a transaction was decided.
func (t *tracer) ended(p *Producer, half *parcel, d Decision) {
	if t == nil {
		return
	}
	state := "COMMIT_MESSAGE"
	if d == Rollback {
		state = "ROLLBACK_MESSAGE"
	}
	t.add(append([]string{half.id}, half.m.Keys...), "EndTransaction", stamp(time.Now()), traceRegion, p.o.group, half.m.Topic, half.id, half.m.Tag,
		strings.Join(half.m.Keys, " "), half.to.Address(), strconv.Itoa(traceHalf), half.id, state, "false")
}

// handling tells that a handler gets a message, and, by what it returns, what the handler said.
func (t *tracer) handling(m *member, d *Delivery) func(error) {
	id, request, start := d.ID(), message.NewUniqueKey(), time.Now()
	keys, group := d.Property(message.PropertyKeys), m.c.o.ns.Unwrap(m.group)
	t.add(append([]string{id}, d.Keys()...), "SubBefore", stamp(start), traceRegion, group, request, id, strconv.Itoa(d.Attempt-1), keys)
	return func(err error) {
		code := traceDone
		if _, thrown := errors.AsType[*panicked](err); thrown {
			code = traceException
		} else if err != nil {
			code = traceFailed
		}
		t.add(append([]string{id}, d.Keys()...), "SubAfter", request, id, millis(time.Since(start)), strconv.FormatBool(err == nil), keys, strconv.Itoa(code),
			stamp(time.Now()), group)
	}
}
