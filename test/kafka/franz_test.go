//go:build kafka

package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franzOptions has the options for the settings that the scenarios use. The others are franz-go's defaults.
var franzOptions = map[string][]kgo.Opt{
	"acks=0":                              {kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()},
	"acks=1":                              {kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()},
	"compression.type=gzip":               {kgo.ProducerBatchCompression(kgo.GzipCompression())},
	"compression.type=lz4":                {kgo.ProducerBatchCompression(kgo.Lz4Compression())},
	"compression.type=zstd":               {kgo.ProducerBatchCompression(kgo.ZstdCompression())},
	"partition.assignment.strategy=range": {kgo.Balancers(kgo.RangeBalancer())},
	"group.remote.assignor=range":         {kgo.Balancers(kgo.RangeBalancer())},
	"isolation.level=read_committed":      {kgo.FetchIsolationLevel(kgo.ReadCommitted())},
	"group.protocol=consumer":             {kgo.ServerSideBalancer()},
}

func startFranz(_ *testing.T, s *server) client {
	return func(ctx context.Context, c call) (string, error) {
		cl, err := kgo.NewClient(append(optionsOf(c), kgo.SeedBrokers(strings.Split(s.brokers, ",")...))...)
		if err != nil {
			return "", err
		}
		defer cl.Close()
		switch c.verb {
		case "create":
			_, err := kadm.NewClient(cl).CreateTopic(ctx, int32(must(strconv.Atoi(c.args[0]))), -1, nil, c.topic)
			return "", err
		case "produce":
			return "", franzProduce(ctx, cl, c)
		case "transact":
			return "", franzTransact(ctx, cl, c)
		case "time":
			found, err := kadm.NewClient(cl).ListOffsetsAfterMilli(ctx, must(strconv.ParseInt(c.args[0], 10, 64)), c.topic)
			return fmt.Sprint(found[c.topic][0].Offset), errors.Join(err, found.Error())
		}
		return "", franzConsume(ctx, cl, c)
	}
}

func optionsOf(c call) []kgo.Opt {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if c.verb == "consume" {
		options = append(options, kgo.ConsumeTopics(c.topic))
	}
	report := func(kind string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			for _, p := range partitions[c.topic] {
				c.report(kind, fmt.Sprint(p))
			}
		}
	}
	for _, setting := range c.settings {
		switch name, value, _ := strings.Cut(setting, "="); name {
		case "group.id":
			options = append(options, kgo.ConsumerGroup(value),
				kgo.OnPartitionsAssigned(report("assigned")), kgo.OnPartitionsRevoked(report("revoked")), kgo.OnPartitionsLost(report("revoked")))
		case "transactional.id":
			options = append(options, kgo.TransactionalID(value))
		case "group.instance.id":
			options = append(options, kgo.InstanceID(value))
		default:
			options = append(options, franzOptions[setting]...)
		}
	}
	return options
}

func franzProduce(ctx context.Context, cl *kgo.Client, c call) error {
	var records []*kgo.Record
	for _, text := range c.args {
		r := parseRecord(text)
		out := &kgo.Record{Topic: c.topic, Partition: r.partition, Key: r.key, Value: r.value}
		if r.timestamp != 0 {
			out.Timestamp = time.UnixMilli(r.timestamp)
		}
		for _, h := range r.headers {
			out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.name, Value: h.value})
		}
		records = append(records, out)
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}

func franzTransact(ctx context.Context, cl *kgo.Client, c call) error {
	var records []string
	for _, arg := range c.args {
		if arg != "commit" && arg != "abort" {
			records = append(records, arg)
			continue
		}
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		if err := franzProduce(ctx, cl, call{topic: c.topic, args: records}); err != nil {
			return err
		}
		if err := cl.EndTransaction(ctx, arg == "commit"); err != nil {
			return err
		}
		records = nil
	}
	return nil
}

func franzConsume(ctx context.Context, cl *kgo.Client, c call) error {
	for {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		// After an error of the session, the client joins again by itself.
		if err := fetches.Err(); err != nil && !errors.As(err, new(*kgo.ErrGroupSession)) {
			return err
		}
		for in := range fetches.RecordsAll() {
			r := record{partition: in.Partition, offset: in.Offset, timestamp: in.Timestamp.UnixMilli(), key: in.Key, value: in.Value}
			for _, h := range in.Headers {
				r.headers = append(r.headers, header{h.Key, h.Value})
			}
			c.report("record", r.String())
		}
	}
}
