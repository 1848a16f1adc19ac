package ops_test

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	popsGroup    = "pops"
	popsAttempts = 3 // then a message is a dead letter
)

// pops are consumers that pop. They acknowledge most messages, ask for more time for some, and forget others, one in ten always.
type pops struct {
	*mix
	workers []*worker
	told    map[string]*poppedMessage // guarded by mix.mu
}

// poppedMessage is what consumers know of a message.
type poppedMessage struct {
	given  [popsAttempts]bool
	due    [popsAttempts]int64 // ms; an attempt is not over before; 0: nobody was told
	done   int                 // the attempt that was acknowledged, from 1
	unsure bool                // somebody acknowledged it and had no answer
}

// popped sends a message for consumers that pop.
func popped(w *worker, c *client) error {
	w.n++
	name := fmt.Sprintf("popped-%d-%d", w.id, w.n)
	_, err := w.send(c, "popped", int32(w.rng.IntN(4)), name, "", 0)
	if err == nil {
		w.set(name, 1)
	}
	return err
}

// begin makes the group.
func (g *pops) begin(c *client) {
	a := c.call(request(protocol.ReqUpdateAndCreateSubscriptiongroup, fmt.Appendf(nil, `{"groupName":%q,"retryMaxTimes":%d,"consumeEnable":true}`, popsGroup, popsAttempts-1)))
	if a.Code != protocol.RespSuccess {
		g.fault("make the group: %d %s", a.Code, a.Remark)
	}
}

// consume has all consumers consume until the server is gone.
func (g *pops) consume(s *server, busy *sync.WaitGroup) {
	for _, w := range g.workers {
		c := s.dial()
		busy.Go(func() {
			for {
				if _, err := g.step(w, c); err != nil {
					return
				}
			}
		})
	}
}

// finish consumes the rest.
func (g *pops) finish(s *server) {
	c := s.dial()
	for late := time.Now().Add(limit); ; {
		out := s.metric("metaq_popped_messages") // before the pop that may find what comes back now
		n, err := g.step(g.workers[0], c)
		if err != nil || time.Now().After(late) {
			g.fault("the rest is not popped: %v, %v messages are out", err, out)
		} else if n > 0 || out > 0 {
			continue
		}
		return
	}
}

// step pops once.
func (g *pops) step(w *worker, c *client) (n int, err error) {
	cmd := request(protocol.ReqPopMessage, nil)
	(&protocol.PopMessageRequest{
		ConsumerGroup: []byte(popsGroup), Topic: []byte("popped"), QueueId: -1, MaxMsgNums: 1 + w.rng.Int32N(32), InvisibleTime: 200 + w.rng.Int64N(800),
		PollTime: 50, BornTime: time.Now().UnixMilli(), Exp: []byte("*"), ExpType: []byte("TAG"),
	}).Encode(&cmd.Ext)
	a, err := g.ask(c, cmd)
	if err != nil || a.Code == protocol.RespPollingTimeout || a.Code == protocol.RespTopicNotExist {
		return 0, err
	}
	var h protocol.PopMessageResponse
	if a.Code != protocol.RespSuccess || h.Decode(&a.Ext) != nil {
		g.fault("pop: %d %s", a.Code, a.Remark)
		return 0, nil
	}
	for b := a.Body; len(b) > 0; n++ {
		var r message.Record
		size, err := r.Parse(b)
		if err != nil {
			return n, err
		}
		b = b[size:]
		if err := g.consumeOne(w, c, &r, h.PopTime+h.InvisibleTime, receiptOf(&h, &r)); err != nil {
			return n, err
		}
	}
	return n, nil
}

// receiptOf is the receipt of a message, which clients make of the answer, unless the message has one.
func receiptOf(h *protocol.PopMessageResponse, r *message.Record) string {
	if given, ok := message.Property(r.Properties, message.PropertyPopReceipt); ok {
		return string(given)
	}
	for part := range strings.SplitSeq(string(h.StartOffsetInfo), ";") {
		var kind, queue, start int64
		if _, err := fmt.Sscan(part, &kind, &queue, &start); err == nil && kind == 0 && queue == int64(r.QueueID) {
			return fmt.Sprintf("%d %d %d %d 0 broker-a %d %d", start, h.PopTime, h.InvisibleTime, h.ReviveQid, r.QueueID, r.QueueOffset)
		}
	}
	return "none"
}

// consumeOne does something with a message that the consumer has until due.
func (g *pops) consumeOne(w *worker, c *client, r *message.Record, due int64, receipt string) error {
	name, attempt := string(r.Body), int(r.ReconsumeTimes)
	m := g.receive(r, due)
	var id, n int
	if _, err := fmt.Sscanf(name, "popped-%d-%d", &id, &n); err != nil || m == nil {
		return err
	}
	change := func(f func(*poppedMessage)) {
		g.mu.Lock()
		defer g.mu.Unlock()
		f(m)
	}
	parts := strings.Split(receipt, " ")
	topic := map[string]string{"0": "popped", "1": message.PopRetryTopic(popsGroup, "popped"), "2": message.PopRetryTopicV2(popsGroup, "popped")}[parts[min(4, len(parts)-1)]]
	ack := protocol.AckMessageRequest{ConsumerGroup: []byte(popsGroup), Topic: []byte(topic), QueueId: r.QueueID, Offset: int64(r.QueueOffset), ExtraInfo: []byte(receipt)}
	switch k := w.rng.IntN(10); {
	case k == 0: // forgotten
		return nil
	case k < 3:
		cmd := request(protocol.ReqChangeMessageInvisibletime, nil)
		more := 100 + w.rng.Int64N(800)
		change(func(m *poppedMessage) { m.due[attempt] = min(due, time.Now().UnixMilli()+more) }) // whether there is an answer or not
		(&protocol.ChangeInvisibleTimeRequest{ConsumerGroup: ack.ConsumerGroup, Topic: ack.Topic, QueueId: ack.QueueId, Offset: ack.Offset, ExtraInfo: ack.ExtraInfo, InvisibleTime: more}).Encode(&cmd.Ext)
		a, err := g.ask(c, cmd)
		var h protocol.ChangeInvisibleTimeResponse
		if err != nil || !g.inTime("ask for more time", name, a, due) || h.Decode(&a.Ext) != nil {
			return err
		}
		due = h.PopTime + h.InvisibleTime
		change(func(m *poppedMessage) { m.due[attempt] = due })
		g.count("popped messages held longer", 1)
		parts[0], parts[1], parts[2], parts[3] = fmt.Sprint(r.QueueOffset), fmt.Sprint(h.PopTime), fmt.Sprint(h.InvisibleTime), fmt.Sprint(h.ReviveQid)
		ack.ExtraInfo = []byte(strings.Join(parts, " "))
	}
	if n%10 == 9 {
		return nil
	}
	cmd := request(protocol.ReqAckMessage, nil)
	ack.Encode(&cmd.Ext)
	a, err := g.ask(c, cmd)
	if err != nil {
		change(func(m *poppedMessage) { m.unsure = true })
		return err
	}
	if g.inTime("acknowledge", name, a, due) {
		change(func(m *poppedMessage) { m.done = attempt + 1 })
	}
	return nil
}

// receive notes that a message was popped, and holds that against what was told before; nil: it was not to come.
func (g *pops) receive(r *message.Record, due int64) *poppedMessage {
	name, attempt := string(r.Body), int(r.ReconsumeTimes)
	if attempt >= popsAttempts {
		g.fault("%s: attempt %d", name, attempt+1)
		return nil
	}
	g.mu.Lock()
	m := g.told[name]
	if m == nil {
		m = &poppedMessage{}
		g.told[name] = m
	}
	before, given, done := int64(0), m.given[attempt], m.done
	if attempt > 0 {
		before = m.due[attempt-1]
	}
	m.given[attempt], m.due[attempt] = true, due
	g.mu.Unlock()
	switch {
	case given:
		g.fault("%s: attempt %d was given twice", name, attempt+1)
	case done > 0 && done <= attempt:
		g.fault("%s was acknowledged with attempt %d, and attempt %d came", name, done, attempt+1)
	case r.StoreTime < before:
		g.fault("%s: attempt %d came %d ms before its time", name, attempt+1, before-r.StoreTime)
	}
	return m
}

// inTime says whether a consumer still had the message; it may only be refused when its time is over.
func (g *pops) inTime(what, name string, a *protocol.Command, due int64) bool {
	if a.Code != protocol.RespSuccess && time.Now().UnixMilli() < due {
		g.fault("%s %s, %d ms before its time is over: %d %s", what, name, due-time.Now().UnixMilli(), a.Code, a.Remark)
	}
	return a.Code == protocol.RespSuccess
}

// check checks that every message was acknowledged or is a dead letter, not both.
func (g *pops) check(c *client) {
	dead := map[string]int{}
	for _, r := range c.records(message.DLQTopic(popsGroup), 0) {
		dead[string(r.Body)]++
		g.counts["popped messages that are dead letters"]++
	}
	for _, queue := range []int32{0, 1, 2, 3} {
		for _, r := range c.records("popped", queue) {
			name := string(r.Body)
			m := g.told[name]
			if m == nil {
				m = &poppedMessage{}
			}
			want := 1
			if m.done > 0 {
				want = 0
			}
			if got := dead[name]; got != want && (got > 1 || !m.unsure) {
				g.fault("%s is %d times among the dead letters, attempt %d was acknowledged: %+v", name, got, m.done, *m)
			}
			for _, given := range m.given[1:] {
				if given {
					g.counts["popped again when the time was over"]++
				}
			}
		}
	}
}
