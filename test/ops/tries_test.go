package ops_test

import (
	"fmt"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const triesGroup = "tries"

// tries is a consumer that fails at messages by their number: a quarter of them once, one twice, and one always, until they are dead letters.
type tries struct {
	*mix
	committed map[string]int64   // by topic: what the server has taken
	finished  map[string]int     // messages that were consumed, or have become dead letters
	again     map[string]int     // how often the server may not know of something that was done to a message
	due       map[string][]int64 // when each attempt may come at the earliest, ms
}

func newTries(m *mix) *tries {
	return &tries{mix: m, committed: map[string]int64{}, finished: map[string]int{}, again: map[string]int{}, due: map[string][]int64{}}
}

// consume consumes until the server is gone.
func (g *tries) consume(c *client) {
	for {
		if _, err := g.step(c); err != nil {
			return
		}
	}
}

// finish consumes the rest.
func (g *tries) finish(s *server) {
	c := s.dial()
	for late := time.Now().Add(limit); ; {
		waiting := s.metric("metaq_timers_pending")
		n, err := g.step(c)
		if err != nil || time.Now().After(late) {
			g.fault("the rest is not consumed: %v, %v timers", err, waiting)
		} else if n > 0 || waiting > 0 {
			continue
		}
		return
	}
}

// step consumes what there is in the topic and its retry topic.
func (g *tries) step(c *client) (n int, err error) {
	for _, topic := range []string{"tried", message.RetryTopic(triesGroup)} {
		at, err := g.begin(c, topic)
		if err != nil {
			return n, err
		}
		a, err := g.ask(c, pullCommand(topic, 0, at, 50*time.Millisecond, func(h *protocol.PullMessageRequest) { h.ConsumerGroup = []byte(triesGroup) }))
		if err != nil {
			return n, err
		}
		var names []string
		for b := a.Body; len(b) > 0; n++ {
			var r message.Record
			size, err := r.Parse(b)
			if err != nil {
				return n, err
			}
			b = b[size:]
			names = append(names, string(r.Body))
			g.again[string(r.Body)]++ // until the server has taken that it is done
			if err := g.try(c, &r); err != nil {
				return n, err
			}
			at = int64(r.QueueOffset) + 1
		}
		if len(names) == 0 {
			continue
		}
		commit := request(protocol.ReqUpdateConsumerOffset, nil)
		(&protocol.UpdateConsumerOffsetRequest{ConsumerGroup: []byte(triesGroup), Topic: []byte(topic), HasQueueId: true, CommitOffset: at, HasCommitOffset: true, Lo: true}).Encode(&commit.Ext)
		if _, err := g.ask(c, commit); err != nil {
			return n, err
		}
		g.committed[topic] = at
		for _, name := range names {
			g.again[name]--
		}
	}
	return n, nil
}

// begin is where the group is: not before what the server has taken.
func (g *tries) begin(c *client, topic string) (at int64, err error) {
	q := request(protocol.ReqQueryConsumerOffset, nil)
	(&protocol.QueryConsumerOffsetRequest{ConsumerGroup: []byte(triesGroup), Topic: []byte(topic), Lo: true}).Encode(&q.Ext)
	a, err := g.ask(c, q)
	if err != nil {
		return 0, err
	}
	if a.Code == protocol.RespSuccess {
		text, _ := a.Ext.Get("offset")
		if at, err = strconv.ParseInt(string(text), 10, 64); err != nil {
			return 0, err
		}
	}
	if at < g.committed[topic] {
		g.fault("the offset of %s went back from %d to %d", topic, g.committed[topic], at)
	}
	return at, nil
}

// try consumes a message, or sends it back.
func (g *tries) try(c *client, r *message.Record) error {
	name := string(r.Body)
	var id, n int
	if _, err := fmt.Sscanf(name, "tried-%d-%d", &id, &n); err != nil {
		return err
	}
	due := g.due[name]
	if int(r.ReconsumeTimes) > len(due) {
		g.fault("%s: attempt %d after %d", name, r.ReconsumeTimes, len(due))
	} else if r.ReconsumeTimes > 0 && r.StoreTime < due[r.ReconsumeTimes-1] {
		g.fault("%s: attempt %d came %d ms before its time", name, r.ReconsumeTimes, due[r.ReconsumeTimes-1]-r.StoreTime)
	}
	if n%4 <= int(r.ReconsumeTimes) && n%4 < 3 {
		g.finished[name]++
		return nil
	}
	if int(r.ReconsumeTimes) == len(due) {
		g.due[name] = append(due, time.Now().UnixMilli()+1000)
	}
	back := request(protocol.ReqConsumerSendMsgBack, nil)
	(&protocol.ConsumerSendMsgBackRequest{Offset: int64(r.Position), Group: triesGroup, DelayLevel: 1, OriginMsgId: string(message.AppendOffsetID(nil, r.StoreHost, r.Position)), OriginTopic: "tried", MaxReconsumeTimes: 2, HasMaxReconsumeTimes: true}).Encode(&back.Ext)
	a, err := g.ask(c, back)
	if err == nil && a.Code != protocol.RespSuccess {
		g.fault("send back %s: %d %s", name, a.Code, a.Remark)
	}
	return err
}

// check checks that every message was consumed or is a dead letter, and that there are no more than what the server could not know.
func (g *tries) check(c *client) {
	for _, r := range c.records(message.DLQTopic(triesGroup), 0) {
		name := string(r.Body)
		var id, n int
		if _, err := fmt.Sscanf(name, "tried-%d-%d", &id, &n); err != nil || n%4 != 3 || r.ReconsumeTimes != 3 {
			g.fault("dead letter %q after %d attempts", name, r.ReconsumeTimes)
		}
		g.finished[name]++
		g.counts["dead letters"]++
	}
	for _, r := range c.records("tried", 0) {
		name := string(r.Body)
		n := g.finished[name]
		if n < 1 || n > 1+g.again[name] {
			g.fault("%s was finished %d times; the server could not know of %d", name, n, g.again[name])
		}
		g.counts["tried again because a commit was not taken"] += n - 1
	}
}
