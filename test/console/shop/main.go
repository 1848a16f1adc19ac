package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/testing/xatest"
)

func main() {
	ctx := context.Background()
	undecided := func(context.Context, *client.Delivery) client.Decision { return client.Undecided }
	p := must(connect("checkout-1").Producer(client.ProducerGroup("checkout"), client.CheckTransactions(undecided)))
	switch {
	case len(os.Args) == 2:
		shop(ctx, p)
	case os.Args[2] == "kafka-transaction":
		openKafkaTransaction(ctx)
	case os.Args[2] == "crowd":
		crowd(ctx, p)
	default:
		slowKafkaGroup(ctx)
	}
	fmt.Fprintln(os.Stdout, "ready")
	must(io.Copy(io.Discard, os.Stdin))
}

func shop(ctx context.Context, p *client.Producer) {
	for topic, perSecond := range map[string]float64{"orders": 24, "payments": 16, "page-views": 140, "inventory": 45, "shipments": 9} {
		must(p.Send(ctx, order(topic, 4711)))
		go trade(ctx, p, topic, perSecond)
	}
	for n := range 6 {
		must(p.Send(ctx, order("notifications", 100+n)))
		reminder := order("reminders", 200+n)
		reminder.Delay = time.Duration(n+1) * 30 * time.Minute
		must(p.Send(ctx, reminder))
		go func() {
			must(p.SendInTransaction(ctx, order("refunds", 300+n), func(context.Context, string) error { select {} }))
		}()
	}
	for _, id := range []string{"a1", "b2"} { // as long as Narayana's
		must(id, xatest.Prepare(ctx, strings.Split(os.Args[1], ";")[0], nil, "131077:"+strings.Repeat(id, 29)+":"+strings.Repeat("0f", 36), "payments", `{"transfer":4711}`))
	}
	consume("billing", "orders", bill)
	consume("mailer", "notifications", mailer(), client.MaxAttempts(2))
	for group, topic := range map[string]string{"warehouse": "orders", "ledger": "payments", "analytics": "page-views", "search-index": "inventory", "tracking": "shipments"} {
		consume(group, topic, func(context.Context, *client.Delivery) error { return nil })
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func connect(name string) *client.Client {
	return must(client.New(os.Args[1], client.WithName(name), client.WithTimeout(time.Minute), client.WithLogger(slog.New(slog.DiscardHandler))))
}

func consume(group, topic string, handle client.Handler, options ...client.ConsumerOption) {
	consumeAs(group+"-1", group, topic, handle, options...)
}

func consumeAs(name, group, topic string, handle client.Handler, options ...client.ConsumerOption) {
	options = append(options, client.Subscribe(topic, ""), client.FromFirst(), client.CommitEvery(500*time.Millisecond))
	k := must(connect(name).Consumer(group, handle, options...))
	must(k, k.Ready(context.Background()))
}

func order(topic string, n int) *client.Message {
	return &client.Message{
		Topic: topic, Tag: []string{"created", "paid", "shipped"}[n%3], Keys: []string{fmt.Sprint("order-", n)},
		Body: fmt.Appendf(nil, `{"order":%d,"city":"杭州","total":%d.50,"items":["tea","cup"]}`, n, 10+n%90),
	}
}

// trade sends at a rate that rises and falls.
func trade(ctx context.Context, p *client.Producer, topic string, perSecond float64) {
	n := 10_000
	for now := range time.Tick(time.Second / 4) {
		for range int(perSecond / 4 * (1 + math.Sin(float64(now.Unix())/9+perSecond)/3 + rand.Float64()/5)) {
			n++
			p.SendAsync(ctx, order(topic, n), func(client.Sent, error) {})
		}
	}
}

func bill(_ context.Context, d *client.Delivery) error {
	if d.Tag() == "poison" {
		waitForPaymentGateway()
	}
	return nil
}

func waitForPaymentGateway() { select {} }

func mailer() client.Handler {
	var died sync.Map
	return func(_ context.Context, d *client.Delivery) error {
		if _, again := died.Load(d.ID()); again || d.Tag() == "created" {
			return nil
		}
		if d.Tag() == "paid" {
			died.Store(d.ID(), true)
			return client.DeadLetter(errors.New("no such mailbox"))
		}
		if d.Attempt == 2 {
			died.Store(d.ID(), true)
		}
		return client.Later(time.Second)
	}
}
