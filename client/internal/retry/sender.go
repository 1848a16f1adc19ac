package retry

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Sender sends back the messages of one member.
type Sender struct {
	Member             *group.Member
	MaxAttempts        int // 0: as the server says
	Ordered, Broadcast bool

	brokers sync.Map // that were asked whether they have retries for each broadcast member, and whether they do
}

// Message is a message that has failed, as it is stored.
type Message struct {
	Body, Properties []byte
	Flag, SysFlag    int32
	Born             int64 // ms
	Position         int64 // in the broker's log
	Retried          int32 // the retry count in the stored record
	Attempt          int   // the number of the failed attempt, as the member counts
	Report           failure.Report
}

func (d *Message) property(name string) string {
	v, _ := message.Property(d.Properties, name)
	return string(v)
}

func (d *Message) id() string { return d.property(message.PropertyUniqueKey) }

// Send has a failed message consumed again, unless it is a broadcast message of a group without retries. With level 0 the server decides by the
// attempts, and −1 makes a dead letter. An error says that ctx has ended.
func (s *Sender) Send(ctx context.Context, q group.Queue, d *Message, level int32) error {
	if s.Broadcast {
		if retries, err := s.awaitRetries(ctx, q.Broker); !retries {
			return err
		}
	}
	return s.sendBack(ctx, q, d, level)
}

// switchAfter is the number of failures after which a send-back switches between its two methods: by log position, and as a copy.
const switchAfter = 3

// PropertyReadFrom names the topic of dead letters that a retry is from: RETRY_TOPIC goes on naming that of the first attempt.
const PropertyReadFrom = "METAQ_READ_FROM"

// sendBack has a message consumed again later. It tries until that is certain or the queue is lost, in which case it comes again anyhow.
func (s *Sender) sendBack(ctx context.Context, q group.Queue, d *Message, level int32) error {
	if err := ctx.Err(); err != nil { // that may be why it has failed
		return err
	}
	rest := backoff.First
	anew := d.Attempt != int(d.Retried)+1 // the server would go by the record, which has the attempts of another group, or none of an ordered queue
	for try := 1; ; try++ {
		err := s.sendBackOnce(ctx, q, d, level, anew)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if try%switchAfter == 0 {
			anew = !anew
		}
		if try == 1 {
			s.Member.Log.Warn("cannot send a message back; it is tried again until it works", "message", d.id(), "queue", q.Name, "error", err)
		}
		if !period.Sleep(ctx, rest) {
			return err
		}
		rest = backoff.Next(rest)
	}
}

func (s *Sender) sendBackOnce(ctx context.Context, q group.Queue, d *Message, level int32, anew bool) error {
	m := s.Member
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	k, err := q.Broker.Greeted(ctx)
	if err != nil {
		return err
	}
	if anew {
		return s.copyBack(ctx, k, q, d, level)
	}
	_, err = m.Links.Ask(ctx, k, protocol.ReqConsumerSendMsgBack, protocol.Reported{Report: protocol.Report(d.Report), Header: &protocol.ConsumerSendMsgBackRequest{
		Offset: d.Position, Group: m.Group, DelayLevel: level, OriginMsgId: d.id(), OriginTopic: q.Key.Topic, Bname: q.Broker.Name,
		MaxReconsumeTimes: int32(s.MaxAttempts - 1), HasMaxReconsumeTimes: s.MaxAttempts > 0,
	}}, nil)
	return err
}

// Spent lists the properties that have had their effect and must be removed from a copy.
var Spent = []string{
	message.PropertyHalf, message.PropertyDelayLevel, message.PropertyTimerDelayMs, message.PropertyTimerDelaySec, message.PropertyTimerDeliverMs,
	message.PropertyTimerOutMs, message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyLastAttempt, failure.PropertyAfter,
}

// copyBack sends a copy of a message, with our count of its attempts, to the group's retry topic. The server makes it a dead letter if they are too many.
func (s *Sender) copyBack(ctx context.Context, k *cluster.Link, q group.Queue, d *Message, level int32) error {
	m := s.Member
	props := failure.Annotate(d.Properties, d.Report.Error)
	for _, name := range Spent {
		props = message.AppendWithout(nil, props, name)
	}
	set := func(name, value string) {
		props = message.AppendProperty(message.AppendWithout(nil, props, name), name, value)
	}
	set(message.PropertyRetryTopic, cmp.Or(d.property(message.PropertyRetryTopic), q.Key.Topic))
	set(message.PropertyOriginMessageID, cmp.Or(d.property(message.PropertyOriginMessageID), d.id()))
	if message.IsDLQTopic(q.Key.Topic) {
		set(PropertyReadFrom, q.Key.Topic)
	}
	if s.Broadcast {
		set(PropertyMember, m.ClientID)
	}
	most := int32(16)
	if s.MaxAttempts > 0 {
		most = int32(s.MaxAttempts - 1)
	}
	switch {
	case level < 0 && !s.Ordered: // servers know that a group with locks sends only what it gives up
		most = 0
	case level == 0:
		level = int32(2 + d.Attempt)
	}
	set(message.PropertyReconsumeTime, strconv.Itoa(d.Attempt))
	set(message.PropertyMaxReconsumeTimes, strconv.Itoa(int(most)))
	if level > 0 && d.Attempt <= int(most) {
		set(message.PropertyDelayLevel, strconv.Itoa(int(level)))
		if d.Report.After > 0 {
			set(failure.PropertyAfter, strconv.FormatInt(d.Report.After, 10))
		}
		if d.Attempt+1 == s.MaxAttempts {
			set(message.PropertyLastAttempt, "true")
		}
	}
	flag := d.SysFlag & (message.FlagCompressed | message.FlagCompressionMask)
	cmd := m.Links.Request(protocol.ReqSendMessage, &protocol.SendMessageRequest{
		ProducerGroup: []byte("CLIENT_INNER_PRODUCER"), Topic: []byte(message.RetryTopic(m.Group)), DefaultTopic: []byte(message.TopicAutoCreate),
		DefaultTopicQueueNums: cluster.DefaultQueues, BornTimestamp: d.Born, Flag: d.Flag, Properties: &protocol.Field{Value: props},
		SysFlag: flag, ReconsumeTimes: int32(d.Attempt), MaxReconsumeTimes: most, HasMaxReconsumeTimes: true,
	}, d.Body)
	answer, err := k.Call(ctx, cmd)
	if err != nil {
		return fmt.Errorf("send a copy of %s to the retry topic: %w", d.id(), err)
	}
	if answer.Code != protocol.RespSuccess {
		return m.Links.Refusal(protocol.ReqSendMessage, k.Addr, answer)
	}
	return nil
}
