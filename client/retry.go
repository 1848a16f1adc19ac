package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// postponed is an error of a handler that says when to try again.
type postponed struct{ after time.Duration }

func (p *postponed) Error() string { return "try again in " + p.after.String() }

// Later is what a handler returns to get the message again after about d: the next longer delay level of the server, two hours at most. An
// ordered queue waits meanwhile, see [Suspend].
func Later(d time.Duration) error { return &postponed{d} }

// Suspend is what the handler of an ordered queue returns to have it wait for d, and then get the same message again.
func Suspend(d time.Duration) error { return &postponed{d} }

// hopeless is an error of a handler that says not to try again.
type hopeless struct{ error }

func (h hopeless) Unwrap() error { return h.error }

// DeadLetter wraps the error of a handler that will not ever accept the message: it becomes a dead letter at once.
func DeadLetter(err error) error {
	if err == nil {
		err = errors.New("given up")
	}
	return hopeless{err}
}

// levels are the delays of the server's list, by default.
var levels = [...]time.Duration{
	time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 3 * time.Minute, 4 * time.Minute, 5 * time.Minute,
	6 * time.Minute, 7 * time.Minute, 8 * time.Minute, 9 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour,
}

// levelOf is the level with which a message is sent back after an error of its handler: 0 lets the server decide by the attempts, −1 makes it
// a dead letter.
func levelOf(err error) int32 {
	if _, ok := errors.AsType[hopeless](err); ok {
		return -1
	}
	p, ok := errors.AsType[*postponed](err)
	if !ok {
		return 0
	}
	for i, d := range levels {
		if d >= p.after {
			return int32(i + 1)
		}
	}
	return int32(len(levels))
}

// A message is sent back by its place in the log, or as a copy. switchAfter is after how many failures of one way the other is tried.
const switchAfter = 3

// propertyReadFrom names the topic of dead letters that a retry is from: RETRY_TOPIC goes on naming that of the first attempt.
const propertyReadFrom = "METAQ_READ_FROM"

// sendBack has a message consumed again later. It tries until that is certain or the queue is lost, in which case it comes again anyhow.
func (l *lane) sendBack(d *Delivery, level int32) error {
	if err := l.ctx.Err(); err != nil { // that may be why it has failed
		return err
	}
	rest := backoff.First
	anew := d.Attempt != int(d.retried)+1 // the server would go by the record, which has the attempts of another group, or none of an ordered queue
	for try := 1; ; try++ {
		err := l.sendBackOnce(d, level, anew)
		if err == nil || l.ctx.Err() != nil {
			return err
		}
		if try%switchAfter == 0 {
			anew = !anew
		}
		if try == 1 {
			l.m.c.o.log.Warn("cannot send a message back; it is tried again until it works", "message", d.ID(), "queue", l.queue, "error", err)
		}
		if !period.Sleep(l.ctx, rest) {
			return err
		}
		rest = backoff.Next(rest)
	}
}

func (l *lane) sendBackOnce(d *Delivery, level int32, anew bool) error {
	m := l.m
	ctx, cancel := context.WithTimeout(l.ctx, m.c.o.timeout)
	defer cancel()
	k, err := l.b.Greeted(ctx)
	if err != nil {
		return err
	}
	if anew {
		return l.copyBack(ctx, k, d, level)
	}
	_, err = m.c.links.Ask(ctx, k, protocol.ReqConsumerSendMsgBack, &protocol.ConsumerSendMsgBackRequest{
		Offset: d.position, Group: m.group, DelayLevel: level, OriginMsgId: d.ID(), OriginTopic: l.key.Topic, Bname: l.b.Name,
		MaxReconsumeTimes: int32(m.o.attempts - 1), HasMaxReconsumeTimes: m.o.attempts > 0,
	}, nil)
	return err
}

// spent are properties that have had their effect, and would have it again in a copy.
var spent = []string{
	message.PropertyHalf, message.PropertyDelayLevel, message.PropertyTimerDelayMs, message.PropertyTimerDelaySec, message.PropertyTimerDeliverMs,
	message.PropertyTimerOutMs, message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyLastAttempt,
}

// copyBack sends a copy of a message, with our count of its attempts, to the group's retry topic. The server makes it a dead letter if they are too many.
func (l *lane) copyBack(ctx context.Context, k *cluster.Link, d *Delivery, level int32) error {
	m := l.m
	props := d.props
	for _, name := range spent {
		props = message.AppendWithout(nil, props, name)
	}
	set := func(name, value string) {
		props = message.AppendProperty(message.AppendWithout(nil, props, name), name, value)
	}
	set(message.PropertyRetryTopic, cmp.Or(d.Property(message.PropertyRetryTopic), l.key.Topic))
	set(message.PropertyOriginMessageID, cmp.Or(d.Property(message.PropertyOriginMessageID), d.ID()))
	if message.IsDLQTopic(l.key.Topic) {
		set(propertyReadFrom, l.key.Topic)
	}
	if m.o.broadcast {
		set(propertyMember, m.c.id)
	}
	most := int32(16)
	if m.o.attempts > 0 {
		most = int32(m.o.attempts - 1)
	}
	switch {
	case level < 0 && !m.o.ordered: // servers know that a group with locks sends only what it gives up
		most = 0
	case level == 0:
		level = int32(2 + d.Attempt)
	}
	set(message.PropertyReconsumeTime, strconv.Itoa(d.Attempt))
	set(message.PropertyMaxReconsumeTimes, strconv.Itoa(int(most)))
	if level > 0 && d.Attempt <= int(most) {
		set(message.PropertyDelayLevel, strconv.Itoa(int(level)))
		if d.Attempt+1 == m.o.attempts {
			set(message.PropertyLastAttempt, "true")
		}
	}
	body, flag := d.Body, d.sysFlag&(message.FlagCompressed|message.FlagCompressionMask)
	if d.raw != nil {
		body = d.raw
	}
	cmd := m.c.links.Request(protocol.ReqSendMessage, &protocol.SendMessageRequest{
		ProducerGroup: []byte("CLIENT_INNER_PRODUCER"), Topic: []byte(message.RetryTopic(m.group)), DefaultTopic: []byte(message.TopicAutoCreate),
		DefaultTopicQueueNums: cluster.DefaultQueues, BornTimestamp: d.born, Flag: d.Flag, Properties: &protocol.Field{Value: props},
		SysFlag: flag, ReconsumeTimes: int32(d.Attempt), MaxReconsumeTimes: most, HasMaxReconsumeTimes: true,
	}, body)
	answer, err := k.Call(ctx, cmd)
	if err != nil {
		return fmt.Errorf("send a copy of %s to the retry topic: %w", d.ID(), err)
	}
	if answer.Code != protocol.RespSuccess {
		return serverError(protocol.ReqSendMessage, k.Addr, answer)
	}
	return nil
}
