package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

const (
	orderInterval = 100 * time.Millisecond
	// stuckOrder is the order that billing never finishes. Every badAddressPeriod-th order has an address that the mailer cannot reach.
	stuckOrder       = 17
	badAddressPeriod = 97
)

// Groups says what each consumer group shows.
const Groups = `  shipping    healthy: it gets the events of each order in order
  reminders   healthy: it gets delayed messages
  analytics   slow: its lag grows
  billing     stuck on one payment, which was sent in a transaction
  mailer      fails on some messages, which become dead letters`

// Shop is the producers and consumers of the demo.
type Shop struct {
	client   *client.Client
	producer *client.Producer
	ordered  chan struct{} // signals each order to analytics
}

// Open creates topics, groups and alarm rules, and starts the consumers.
func Open(ctx context.Context, servers []string) (_ *Shop, err error) {
	if err := define(ctx, &apiclient.Client{Address: strings.Join(servers, ";"), Timeout: time.Minute}); err != nil {
		return nil, err
	}
	s := &Shop{ordered: make(chan struct{}, 1)}
	if s.client, err = client.New(strings.Join(servers, ","), client.WithName("shop"), client.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
		return nil, err
	}
	commit := client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Commit })
	if s.producer, err = s.client.Producer(commit); err == nil {
		err = s.consume()
	}
	if err != nil {
		return nil, errors.Join(err, s.client.Close())
	}
	return s, nil
}

func define(ctx context.Context, api *apiclient.Client) error {
	type object = map[string]any
	for _, request := range []struct {
		path string
		body object
	}{
		{"/topics", object{"name": "orders", "queues": 2}},
		{"/topics", object{"name": "payments", "queues": 2}},
		{"/topics", object{"name": "reminders", "queues": 1}},
		{"/groups", object{"name": "mailer", "retry_max": 1}},
		{"/alarm-rules", object{"kind": "lag-age", "threshold": 20, "for_seconds": 0}}, // the default waits for ten minutes
	} {
		if err := api.Do(ctx, http.MethodPost, request.path, request.body, nil); err != nil {
			return fmt.Errorf("POST %s: %w", request.path, err)
		}
	}
	return nil
}

func (s *Shop) consume() error {
	succeed := func(context.Context, *client.Delivery) error { return nil }
	var errs []error
	start := func(group, topic, tags string, handle client.Handler, options ...client.ConsumerOption) {
		options = append(options, client.Subscribe(topic, tags), client.FromFirst(), client.CommitEvery(time.Second), client.Grace(time.Millisecond))
		_, err := s.client.Consumer(group, handle, options...)
		errs = append(errs, err)
	}
	start("shipping", "orders", "*", succeed, client.Ordered())
	start("reminders", "reminders", "*", succeed)
	start("analytics", "orders", "*", s.analyse, client.Workers(1))
	start("billing", "payments", "*", waitForPaymentGateway)
	start("mailer", "orders", "placed", mail, client.MaxAttempts(2))
	return errors.Join(errs...)
}

// analyse handles one event for each order, which has two. So it falls behind however slow the machine is.
func (s *Shop) analyse(ctx context.Context, _ *client.Delivery) error {
	select {
	case <-s.ordered:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func waitForPaymentGateway(ctx context.Context, d *client.Delivery) error {
	if d.Keys()[0] == orderKey(stuckOrder) {
		<-ctx.Done()
	}
	return ctx.Err()
}

func mail(_ context.Context, d *client.Delivery) error {
	if strings.Contains(string(d.Body), "@invalid") {
		return errors.New("the address is unknown")
	}
	return nil
}

func orderKey(number int) string { return fmt.Sprint("order-", number) }

// Run places orders until ctx ends, and then closes the shop.
func (s *Shop) Run(ctx context.Context) {
	for number := 1; period.Sleep(ctx, orderInterval/2+rand.N(orderInterval)); number++ {
		_ = s.order(ctx, number) // an order is lost while too many nodes are down
		select {
		case s.ordered <- struct{}{}:
		default:
		}
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = s.client.Shutdown(closing) // the nodes may have stopped already
}

func (s *Shop) order(ctx context.Context, number int) error {
	customer, domain := rand.N(500), "example.com"
	if number%badAddressPeriod == 0 {
		domain = "invalid"
	}
	body := fmt.Appendf(nil, `{"order": %d, "customer": {"id": %d, "email": "customer-%[2]d@%s"}, "total": %d.90}`, number, customer, domain, 5+rand.N(200))
	keys := []string{orderKey(number)}
	_, placed := s.producer.Send(ctx, &client.Message{Topic: "orders", Tag: "placed", Keys: keys, OrderKey: keys[0], Body: body})
	_, reminded := s.producer.Send(ctx, &client.Message{Topic: "reminders", Keys: keys, Delay: 30 * time.Second, Body: body})
	_, charged := s.producer.SendInTransaction(ctx, &client.Message{Topic: "payments", Keys: keys, Body: body}, func(context.Context, string) error { return nil })
	_, paid := s.producer.Send(ctx, &client.Message{Topic: "orders", Tag: "paid", Keys: keys, OrderKey: keys[0], Body: body})
	return errors.Join(placed, reminded, charged, paid)
}
