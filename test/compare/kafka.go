package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// startKafka starts nodes that are both brokers and controllers, with further lines of settings.
func startKafka(size int, settings ...string) func(context.Context, *server) error {
	return func(ctx context.Context, s *server) error {
		var controllers, voters []string
		for i := range size {
			s.addrs, controllers = append(s.addrs, loopback(freePort())), append(controllers, loopback(freePort()))
			voters = append(voters, fmt.Sprintf("%d@%s", i, controllers[i]))
		}
		s.brokers = size
		for i := range size {
			// The long timeouts outlast a suspension. The short delays remove a deleted topic before the next turn.
			lines := fmt.Sprintf(`process.roles=broker,controller
node.id=%[1]d
controller.quorum.voters=%[2]s
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://%[3]s,CONTROLLER://%[4]s
advertised.listeners=PLAINTEXT://%[3]s
log.dirs=%[5]s/data-%[1]d
auto.create.topics.enable=false
min.insync.replicas=%[6]d
transaction.state.log.min.isr=%[6]d
transaction.state.log.replication.factor=%[7]d
broker.session.timeout.ms=3600000
log.segment.delete.delay.ms=10
log.initial.task.delay.ms=100
log.retention.check.interval.ms=1000
`, i, strings.Join(voters, ","), s.addrs[i], controllers[i], s.dir, size/2+1, size)
			if err := launchKafka(ctx, s, fmt.Sprintf("%s/%d.properties", s.dir, i), lines+strings.Join(settings, "\n")); err != nil {
				return err
			}
		}
		return nil
	}
}

func launchKafka(ctx context.Context, s *server, file, settings string) error {
	if err := os.WriteFile(file, []byte(settings), 0o644); err != nil {
		return err
	}
	const clusterID = "bWV0YXEtY29tcGFyaXNvbg"
	if _, err := output(exec.CommandContext(ctx, "java", "-cp", s.program, "kafka.tools.StorageTool", "format", "-t", clusterID, "-c", file)); err != nil {
		return err
	}
	// These are the options of Kafka's start script.
	return s.launch("java", "-Xms1g", "-Xmx1g", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true", "-cp", s.program, "kafka.Kafka", file)
}

type kafkaTopic struct {
	name   string
	server *server
	admin  *kadm.Client

	transactionalIDs atomic.Int64
}

func openKafka(ctx context.Context, j job) (topic, error) {
	var settings map[string]*string
	if j.load.headline() && j.system == kafka { // MetaQ's retention is a setting of the server
		settings = map[string]*string{"retention.bytes": new(fmt.Sprint(retentionBytes / j.partitions())), "segment.bytes": new(fmt.Sprint(32 << 20))}
	}
	t := &kafkaTopic{name: j.topic, server: j.server}
	c, err := t.connect()
	if err != nil {
		return nil, err
	}
	t.admin = kadm.NewClient(c)
	// A producer that met a partition without a leader would wait for seconds.
	err = j.server.await(ctx, func(ctx context.Context) error {
		if _, err := t.admin.CreateTopic(ctx, int32(j.partitions()), int16(j.server.brokers), settings, t.name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		c.PurgeTopicsFromClient(t.name) // it remembers that there was no such topic
		ends, err := t.admin.ListEndOffsets(ctx, t.name)
		if err == nil && len(ends[t.name]) < j.partitions() {
			err = errors.New("partitions are missing")
		}
		return errors.Join(err, ends.Error(), t.checkLeaders(ctx))
	})
	if err != nil {
		c.Close()
	}
	return t, err
}

// checkLeaders fails until each node leads partitions of the topic, since leaders that move would disturb the run.
func (t *kafkaTopic) checkLeaders(ctx context.Context) error {
	topics, err := t.admin.ListTopics(ctx, t.name)
	leaders := map[int32]bool{}
	topics.EachPartition(func(p kadm.PartitionDetail) { leaders[p.Leader] = true })
	delete(leaders, -1)
	if err == nil && len(leaders) < t.server.brokers {
		return fmt.Errorf("%d of %d nodes lead partitions", len(leaders), t.server.brokers)
	}
	return err
}

func (j job) partitions() int { return j.queues * j.server.brokers }

func (t *kafkaTopic) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(t.server.addrs...))...)
}

// close waits until the files are gone, which frees their pages as the end of another server does.
func (t *kafkaTopic) close(ctx context.Context) error {
	defer t.admin.Close()
	if _, err := t.admin.DeleteTopic(ctx, t.name); err != nil {
		return err
	}
	return t.server.await(ctx, func(context.Context) error {
		left, err := filepath.Glob(t.server.dir + "/data-*/" + t.name + "-*")
		if len(left) > 0 {
			return errors.New("the deleted topic still has files")
		}
		return err
	})
}

func (t *kafkaTopic) consume(ctx context.Context, r *reader) error {
	c, err := t.connect(kgo.ConsumeTopics(t.name))
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		if r.timed {
			fetches.EachRecord(func(record *kgo.Record) { r.note(record.Value) })
		}
		r.arrived(fetches.NumRecords())
	}
}

type kafkaProducer struct {
	client                *kgo.Client
	partition, partitions int32
	done                  func(*kgo.Record, error)
	keys                  [][]byte
	sent                  int
	transacts             bool
}

func (t *kafkaTopic) producer(ctx context.Context, j job, done func(error)) (producer, error) {
	// With a window, the default linger of 10 ms only leaves the broker idle.
	batching := kgo.ProducerLinger(0)
	if j.load.batch > 1 { // here the linger holds a batch together, and ProduceSync ends it
		batching = kgo.RecordPartitioner(kgo.ManualPartitioner())
	}
	compression := kgo.NoCompression()
	if j.load.compressed {
		compression = kgo.Lz4Compression()
	}
	options := []kgo.Opt{batching, kgo.DefaultProduceTopic(t.name), kgo.ProducerBatchCompression(compression), kgo.MaxBufferedRecords(j.window + j.load.batch + batchSize)}
	if j.load.transacts {
		options = append(options, kgo.TransactionalID(fmt.Sprint(t.name, "-", t.transactionalIDs.Add(1))))
	}
	c, err := t.connect(options...)
	if err != nil {
		return nil, err
	}
	if _, _, err := c.ProducerID(ctx); err != nil {
		c.Close()
		return nil, err
	}
	p := &kafkaProducer{client: c, partitions: int32(j.partitions()), transacts: j.load.transacts, done: func(_ *kgo.Record, err error) { done(err) }}
	for _, key := range j.load.keys() {
		p.keys = append(p.keys, append([]byte(nil), key...)) // only a nil key leaves the partition to the client
	}
	return p, nil
}

func (p *kafkaProducer) send(ctx context.Context, bodies [][]byte) error {
	p.partition = (p.partition + 1) % p.partitions
	records := make([]*kgo.Record, len(bodies))
	for i, body := range bodies {
		records[i] = &kgo.Record{Partition: p.partition, Value: body}
	}
	if !p.transacts {
		return p.client.ProduceSync(ctx, records...).FirstErr()
	}
	if err := p.client.BeginTransaction(); err != nil {
		return err
	}
	if err := p.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return p.client.EndTransaction(ctx, kgo.TryCommit)
}

func (p *kafkaProducer) sendAsync(ctx context.Context, body []byte) {
	p.sent++
	p.client.Produce(ctx, &kgo.Record{Key: p.keys[p.sent%len(p.keys)], Value: body}, p.done)
}

func (p *kafkaProducer) close() { p.client.Close() }
