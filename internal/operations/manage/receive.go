package manage

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/popping"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/message"
)

// MaxWait is how long a request may wait for messages.
const MaxWait = 20 * time.Second

// Receive asks for messages that nobody else of a group gets for a while.
type Receive struct {
	Topic, Group    string
	Max             int32
	Wait, Invisible time.Duration
	Tag, SQL        string
	Ordered         bool   // a queue gives nothing more until what it gave is acknowledged
	Attempt         string // names such a request, so that it can be repeated
	FromLatest      bool   // a new group skips old messages
	Shard           string
	Queue           *int32
}

// Delivery is a message that was received.
type Delivery struct {
	Receipt string `json:"receipt" doc:"By which it is acknowledged."`
	Message
}

func (r *Receive) request() (*popping.Request, error) {
	kind, text, err := expression(r.Tag, r.SQL)
	request := &popping.Request{
		Group: []byte(r.Group), Topic: []byte(r.Topic), QueueID: -1, Max: r.Max, Invisible: r.Invisible.Milliseconds(), Wait: r.Wait,
		FromEnd: r.FromLatest, ExpressionType: kind, Expression: text, Order: r.Ordered, Attempt: []byte(r.Attempt),
	}
	set(&request.QueueID, r.Queue)
	return request, err
}

// pop is the broker's Receive, with an error if a limit has kept messages back.
func (s Shard) pop(ctx context.Context, r *Receive, only popping.Only) (got broker.Received, _ error) {
	request, err := r.request()
	if err != nil {
		return got, err
	}
	request.Only = only
	switch got, err = s.Receive(ctx, s.Caller, request); {
	case len(got.Messages) > 0:
	case got.Crowded:
		err = refusal.New(refusal.Busy, "too many requests wait for messages, the limit is %d (max-waiters)", s.Config().MaxWaiters)
	case got.Full:
		err = refusal.New(refusal.Busy, "group %s has too many unacknowledged messages of a queue, the limit is %d (max-popped)", r.Group, s.Config().MaxPopped)
	}
	return got, err
}

var receiveOp = Define("receive", func(ctx context.Context, s Shard, r Receive) (part[Delivery], error) {
	got, err := s.pop(ctx, &r, popping.Take)
	p, d := part[Delivery]{More: got.More}, reader{shard: s.Name}
	for _, one := range got.Messages {
		one.Record.ReconsumeTimes, one.Receipt.Broker = one.Attempts, []byte(s.Name)
		p.Items = append(p.Items, Delivery{FormatReceipt(&one.Receipt), d.message(&one.Record)})
	}
	return p, err
})

// awaitOp waits for messages and takes none, so that it can be abandoned.
var awaitOp = Define("await", func(ctx context.Context, s Shard, r Receive) (done struct{}, _ error) {
	_, err := s.pop(ctx, &r, popping.Ask)
	return done, err
})

// filterTime is how long a request that does not wait may pass over messages that its filter does not want.
const filterTime = time.Second

// Receive gives messages of one shard, as soon as any has some. Those that are not acknowledged in time come again.
func (m *Service) Receive(ctx context.Context, c *broker.Caller, r Receive) ([]Delivery, error) {
	if err := cmp.Or(c.Require(clientRole(c)), checkName(message.ValidGroup(r.Group))); err != nil {
		return nil, err
	}
	if r.Wait < 0 || r.Wait > MaxWait {
		return nil, invalid("wait is %v: it is not negative, and the limit is %v", r.Wait, MaxWait)
	}
	for began, wait, round := time.Now(), r.Wait, 0; ; round++ {
		shards := m.led()
		if r.Shard != "" {
			shards = []string{r.Shard}
		}
		if r.Wait = 0; len(shards) == 1 {
			r.Wait = max(wait-time.Since(began), 0)
		}
		got, err := m.receiveAny(ctx, c, shards, r)
		switch r.Wait = wait - time.Since(began); {
		case err != nil || len(got.Items) > 0:
			return got.Items, err
		case got.More && time.Since(began) < max(wait, filterTime):
		case r.Wait <= 0:
			return []Delivery{}, nil
		case round > 0 && !pause(ctx, retryPause): // what has arrived was not for this request
			return nil, context.Cause(ctx)
		case len(shards) > 1:
			m.awaitAny(ctx, c, shards, r)
		}
	}
}

// receiveAny tries shards in random order. It fails if all do.
func (m *Service) receiveAny(ctx context.Context, c *broker.Caller, shards []string, r Receive) (none part[Delivery], _ error) {
	var errs []error
	for _, i := range rand.Perm(len(shards)) {
		got, err := receiveOp.On(ctx, m, c, shards[i], r)
		if err != nil {
			errs = append(errs, err)
		} else if len(got.Items) > 0 {
			return got, nil
		}
		none.More = none.More || got.More
	}
	if len(errs) == len(shards) {
		return none, errs[0]
	}
	return none, nil
}

// awaitAny returns when a shard may have messages, or when it is time to look again which have leaders.
func (m *Service) awaitAny(ctx context.Context, c *broker.Caller, shards []string, r Receive) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.Wait = min(r.Wait, followWait)
	var waiting sync.WaitGroup
	for _, name := range shards {
		waiting.Go(func() {
			if _, err := awaitOp.On(ctx, m, c, name, r); err != nil {
				pause(ctx, min(r.Wait, time.Second))
			}
			stop()
		})
	}
	waiting.Wait()
}
