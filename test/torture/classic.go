package torture

import (
	"context"
	"errors"
	"strings"

	"github.com/metaqio/metaq/client"
	classic "github.com/metaqio/metaq/internal/transport/protocol"
	wire "github.com/metaqio/metaq/message"
)

// The classic protocol, by MetaQ's Go client.

// must is for errors that no fault explains.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (a *actor) classic() *client.Client {
	if a.client == nil {
		a.client = must(client.New(nodeAlias+"1;"+nodeAlias+"2;"+nodeAlias+"3",
			client.WithDialer(a.dial), client.WithName(strings.ReplaceAll(a.name, " ", "-")), client.WithCredentials(a.user, a.secret), client.WithLogger(nil)))
	}
	return a.client
}

// classicProducer repeats no send, unless the options of its first call say so. Each attempt is then in the history.
func (a *actor) classicProducer(options ...client.ProducerOption) *client.Producer {
	if a.producer == nil {
		a.producer = must(a.classic().Producer(append([]client.ProducerOption{client.Retries(0)}, options...)...))
	}
	return a.producer
}

func (m *message) forClassic() *client.Message {
	return &client.Message{Topic: m.topic.name, ID: m.id(), Tag: m.tag, OrderKey: m.key, Delay: m.delay, Body: m.body(), Properties: m.properties()}
}

func classicResult(err error) result {
	switch {
	case err == nil:
		return result{outcome: succeeded}
	case errors.Is(err, client.ErrUncertain):
		return result{outcome: unknown, err: err}
	}
	return result{outcome: refused, err: err}
}

// classicSendResult has the place of a message that is visible at once.
func classicSendResult(m *message, s client.Sent, err error) result {
	r := classicResult(err)
	r.spooled, r.handle = s.Spooled, s.Handle
	if err == nil && !s.Spooled && m.delay == 0 {
		r.place = place{s.Queue.Broker, s.Queue.ID, s.Offset}
	}
	return r
}

func (a *actor) sendClassic(ctx context.Context, m *message) result {
	s, err := a.classicProducer().Send(ctx, m.forClassic())
	return classicSendResult(m, s, err)
}

// pulled describes a message of a push consumer or a puller.
func (a *actor) pulled(d *client.Delivery) arrival {
	got := arrival{body: d.Body, padding: d.Property(paddingProperty), attempt: d.Attempt, requested: a.now()}
	if d.Attempt == 1 && d.Property(wire.PropertyRetryTopic) == "" {
		got.place = place{d.Broker, d.Queue.ID, d.Offset}
	}
	return got
}

// push is a member with a push consumer until ctx ends.
func (a *actor) push(ctx context.Context, options ...client.ConsumerOption) error {
	handler := func(ctx context.Context, d *client.Delivery) error {
		if m := a.receive(a.pulled(d)); m != nil {
			return a.handle(ctx, m, true)
		}
		return nil
	}
	if _, err := a.classic().Consumer(a.group.name, handler, append(options, client.FromFirst(), client.Workers(4))...); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// classicReceiver pops. The client keeps answers that come between two calls, so a lease may have begun at any time since the start.
func (a *actor) classicReceiver(filter string) (receiver, error) {
	options := []client.ConsumerOption{client.Subscribe(a.topic.name, filter), client.FromFirst(), client.Invisible(leaseTime)}
	if a.group.ordered {
		options = append(options, client.Ordered())
	}
	r, err := a.classic().Receiver(a.group.name, options...)
	started := a.now()
	return func(ctx context.Context) (list []leased, _ error) {
		deliveries, err := r.Receive(ctx, popBatch)
		for _, d := range deliveries {
			list = append(list, leased{
				arrival: arrival{body: d.Body, padding: d.Property(paddingProperty), attempt: d.Attempt, requested: started},
				ack:     func(ctx context.Context) error { return r.Ack(ctx, d) },
				release: func(ctx context.Context) error {
					if d.Offset%2 == 0 {
						return r.Fail(ctx, d, client.RetryAfter(releaseTime, errHandler))
					}
					return r.Later(ctx, d, releaseTime)
				},
				ackAndSend: func(ctx context.Context, output *message) result {
					if a.oneIn(3) {
						receipt := classic.XAReceipt{Group: []byte(a.group.name), Topic: []byte(a.topic.name), Text: []byte(d.Property(wire.PropertyPopReceipt))}
						return a.transactXA(d.Broker, []*message{output}, receipt)
					}
					return classicResult(r.AckAndSend(ctx, a.classicProducer(), []*client.Delivery{d}, output.forClassic()))
				},
			})
		}
		return list, err
	}, err
}
