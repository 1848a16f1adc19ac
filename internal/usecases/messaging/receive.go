package messaging

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/message"
)

// MaxWait is how long a request may wait for messages.
const MaxWait = 20 * time.Second

// Receive is a request to receive messages, which then stay invisible to the rest of the group for a time.
type Receive struct {
	Topic, Group    string
	Max             int32
	Wait, Invisible time.Duration
	Tag, SQL        string
	Ordered         bool   // a queue delivers nothing more until its delivered messages are acknowledged
	Attempt         string // identifies an ordered request, so that it can be retried
	FromLatest      bool   // a new group skips old messages
	ByCommand       bool   // see popping.Request
	Shard           string
	Queue           *int32
	// Readmit, if it is set, judges the caller's credential again before messages are returned: shards cannot verify a token or a session.
	Readmit func() error
}

// CommandAgent is the User-Agent with which MetaQ's commands receive.
const CommandAgent = "metaq-command"

// Delivery is a message that was received.
type Delivery struct {
	Receipt string `json:"receipt" doc:"By which it is acknowledged."`
	browse.Message
}

// Request is the broker's form of the request.
func (r *Receive) Request() (*popping.Request, error) {
	kind, text, err := browse.Expression(r.Tag, r.SQL)
	return &popping.Request{
		Group: []byte(r.Group), Topic: []byte(r.Topic), QueueID: queueOrAny(r.Queue), Max: r.Max, Invisible: r.Invisible.Milliseconds(), Wait: r.Wait,
		FromEnd: r.FromLatest, ExpressionType: kind, Expression: text, Order: r.Ordered, Attempt: []byte(r.Attempt), ByCommand: r.ByCommand, Worker: !r.ByCommand,
	}, err
}

// Deliveries converts the messages that a group has received. It returns an error if a limit has withheld messages.
func Deliveries(ctx context.Context, got broker.Received, group string, conf *broker.Config) ([]Delivery, error) {
	if err := got.Limit(group, conf); err != nil {
		return nil, err
	}
	described, err := browse.Describe(ctx, len(got.Messages), func(i int) (string, *message.Record) {
		one := got.Messages[i]
		one.Record.ReconsumeTimes = one.Attempts
		return string(one.Receipt.Broker), &one.Record
	})
	list := make([]Delivery, len(described))
	for i, m := range described {
		list[i] = Delivery{got.Messages[i].Receipt.Text(), m}
	}
	return list, err
}

// Receive returns messages from the first shard that has any. Messages that are not acknowledged in time are redelivered.
func (s *Service) Receive(ctx context.Context, c *broker.Caller, r Receive) ([]Delivery, error) {
	session, err := s.consumer(c, r.Group, r.Topic)
	if err != nil {
		return nil, err
	}
	if err := message.ValidGroup(r.Group); err != nil {
		return nil, refusal.New(refusal.InvalidName, "%v", err)
	}
	if r.Wait < 0 || r.Wait > MaxWait {
		return nil, invalid("wait is %v: it is not negative, and the limit is %v", r.Wait, MaxWait)
	}
	request, err := r.Request()
	if err != nil {
		return nil, err
	}
	got, err := session.Receive(ctx, r.Shard, request)
	if err != nil {
		return nil, err
	}
	list, err := Deliveries(ctx, got, r.Group, s.catalog.Config())
	if err == nil && len(list) > 0 && r.Readmit != nil {
		err = r.Readmit()
	}
	if err == nil {
		return list, nil
	}
	if len(got.Messages) > 0 {
		_ = session.Release(ctx, got.Receipts()...) // otherwise they come again after their invisible time
	}
	return nil, err
}
