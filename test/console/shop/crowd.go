package main

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client"
)

// crowdSize is more than the rows of a page.
const crowdSize = 30

// crowd fills every list of the console: topics, groups, members, dead letters, delayed messages and open transactions.
func crowd(ctx context.Context, p *client.Producer) {
	const topic = "crowd|payment-events" // crowd.payment-events for Kafka's clients and the console
	for n := range crowdSize {
		must(p.Send(ctx, order(fmt.Sprint("crowd-regional-orders-", n), n)))
		must(p.Send(ctx, order(topic, n)))
		reminder := order(topic, 500+n)
		reminder.Delay = time.Hour
		must(p.Send(ctx, reminder))
		go func() {
			must(p.SendInTransaction(ctx, order(topic, 600+n), func(context.Context, string) error { select {} }))
		}()
	}
	causes := []string{"shop.CardDeclined", "shop.UnknownCurrency", "java.net.SocketTimeoutException", "java.sql.SQLException", "shop.NoAccount", "shop.Fraud"}
	fail := func(_ context.Context, d *client.Delivery) error {
		return fmt.Errorf("%s: the payment gateway has refused message %s", causes[int(d.Body[len(`{"order":`)])%len(causes)], d.ID())
	}
	for n := range crowdSize / 3 {
		consume(fmt.Sprint("crowd-settlement-", n), topic, fail, client.MaxAttempts(1))
		consumeAs(fmt.Sprint("crowd-audit-7d9f8c6b5-", n), "crowd|audit", topic, func(context.Context, *client.Delivery) error { select {} })
	}
}
