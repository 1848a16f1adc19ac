package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// slowKafkaGroup sends 40 clicks a second to web.clicks, of which the two members of web.analytics handle 4.
func slowKafkaGroup(ctx context.Context) {
	const topic = "web.clicks"
	seed := kgo.SeedBrokers(os.Args[3])
	producer := must(kgo.NewClient(seed, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())))
	go func() {
		for now := range time.Tick(time.Second / 40) {
			producer.Produce(ctx, kgo.StringRecord(fmt.Sprintf(`{"at":%d}`, now.UnixMilli())), nil)
		}
	}()
	for _, name := range []string{"analytics-1", "analytics-2"} {
		member := must(kgo.NewClient(seed, kgo.ClientID(name), kgo.ConsumerGroup("web.analytics"), kgo.ConsumeTopics(topic),
			kgo.HeartbeatInterval(time.Second), kgo.AutoCommitInterval(time.Second)))
		go func() {
			for range time.Tick(time.Second / 2) {
				member.PollRecords(ctx, 1)
			}
		}()
	}
}

// openKafkaTransaction writes to web.orders, and does not commit. The group web.billing then waits. At SIGUSR1 it commits, and begins another one.
func openKafkaTransaction(ctx context.Context) {
	const topic = "web.orders"
	seed := kgo.SeedBrokers(os.Args[3])
	producer := must(kgo.NewClient(seed, kgo.TransactionalID("checkout-job-0"), kgo.TransactionTimeout(time.Hour), kgo.DefaultProduceTopic(topic)))
	begin := func() {
		if err := producer.BeginTransaction(); err != nil {
			panic(err)
		}
		must(producer.ProduceSync(ctx, kgo.StringRecord(`{"order":17}`)).First())
	}
	next := make(chan os.Signal, 1)
	signal.Notify(next, syscall.SIGUSR1)
	begin()
	go func() {
		<-next
		if err := producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
			panic(err)
		}
		begin()
	}()
	member := must(kgo.NewClient(seed, kgo.ConsumerGroup("web.billing"), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	go member.PollFetches(ctx)
}
