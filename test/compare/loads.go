package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
)

const (
	defaultQueues = 16 // the bare wire always has so many
	batchSize     = 32
	group         = "compare"

	retentionBytes = 4 << 30 // of a server in a headline load
	// maxUnread bounds a backlog, and how far a consumer may fall behind, so that retention deletes nothing unread.
	maxUnread = retentionBytes / 2
	// recordOverhead is more than any system stores for a message besides its body.
	recordOverhead = 256
)

// A load is what the clients do. Each producer has a client of its own.
type load struct {
	name, title string
	producers   int
	batch       int // messages in a call that waits for its acknowledgement; 0 for asynchronous sends
	consume     consuming
	keyed       bool // each message has a key, which chooses its queue
	transacts   bool // each batch is a Kafka transaction

	// The following are set for the headline loads, which run for long with retention.
	size       int      // of a body, in place of the flag
	targets    []string // that run the load
	compressed bool     // bodies are JSON, and the clients compress them
	cold       bool     // the server's files leave the page cache before the backlog is read
	others     int      // further topics, which get as many messages as the one that is read, and more while it is read
	rate       int      // of all producers together, each second; the latency is then from the producer to the consumer
	queues     queueing
}

// queueing says which AMQP queues a load uses.
type queueing int

const (
	noQueues queueing = iota
	oneQueue
	manyQueues
	temporaryQueues
)

// declares returns how many queues the load declares.
func (l load) declares(o options) int {
	return [...]int{oneQueue: 1, manyQueues: o.many, temporaryQueues: max(1, o.many/10)}[l.queues]
}

func (l load) headline() bool { return l.size > 0 }

type consuming int

const (
	never consuming = iota
	meanwhile
	afterwards
)

func (l load) String() string { return l.name }

var (
	ownAndKafka = []string{"metaq-sync", "kafka", "metaq-async"}
	readers     = []string{"kafka", "metaq-async", "metaq-reuse"}
	javaClients = []string{"java-kafka", "java-kafka-async", "java-async", "java-rocketmq", "java-kafka-3", "java-kafka-3-async"}
	bothClients = []string{"kafka", "metaq-async", "kafka-async"}
	amqpServers = []string{"amqp-async", "rabbitmq", "amqp-sync", "amqp-3-sync", "rabbitmq-3"}
)

var loads = []load{
	{
		name: "together-1k", title: "1 KiB: four producers and a consumer", producers: 4, consume: meanwhile, size: 1024,
		targets: slices.Concat(ownAndKafka, javaClients, []string{"metaq-reuse", "kafka-async", "kafka-flush", "kafka-3", "metaq-3-sync"}),
	},
	{name: "together-100", title: "100 bytes: four producers and a consumer", producers: 4, consume: meanwhile, size: 100, targets: append([]string{"metaq-sync"}, readers...)},
	{name: "pipelined-1k", title: "1 KiB: four producers", producers: 4, size: 1024, targets: append([]string{"kafka-async"}, ownAndKafka...)},
	{name: "backlog-1k", title: "1 KiB: one consumer reads a backlog", producers: 4, consume: afterwards, size: 1024, targets: append([]string{"kafka-async"}, readers...)},
	{name: "backlog-100", title: "100 bytes: one consumer reads a backlog", producers: 4, consume: afterwards, size: 100, targets: readers},
	{name: "cold-1k", title: "1 KiB: a backlog that is not in the page cache", producers: 4, consume: afterwards, size: 1024, cold: true, targets: bothClients},
	{
		name: "cold-topics-1k", title: "1 KiB: the same for one of eight topics, beside producers", producers: 1, consume: afterwards, size: 1024,
		cold: true, others: 7, targets: bothClients,
	},
	{
		name: "json-1k", title: "1 KiB of JSON with LZ4: four producers and a consumer", producers: 4, consume: meanwhile, size: 1024, compressed: true,
		targets: bothClients,
	},
	{name: "steady-10k", title: "1 KiB at 10,000 a second, from producer to consumer", producers: 4, consume: meanwhile, size: 1024, rate: 10_000, targets: ownAndKafka},
	{name: "steady-100k", title: "1 KiB at 100,000 a second, from producer to consumer", producers: 4, consume: meanwhile, size: 1024, rate: 100_000, targets: ownAndKafka},
	{name: "queue-1k", title: "PerfTest, 1 KiB: a producer and a consumer of a queue", producers: 1, consume: meanwhile, size: 1024, queues: oneQueue, targets: amqpServers},
	{name: "queue-steady", title: "PerfTest, 1 KiB at 5,000 a second", producers: 1, consume: meanwhile, size: 1024, rate: 5000, queues: oneQueue, targets: amqpServers},
	{
		name: "queues-many", title: "1 KiB: a producer and a consumer of many queues", producers: 1, consume: meanwhile, size: 1024, queues: manyQueues,
		targets: []string{"amqp-async", "rabbitmq"},
	},
	{name: "queues-temporary", title: "Temporary queues are declared and deleted", size: 1024, queues: temporaryQueues, targets: amqpServers},

	{name: "together", title: "Four asynchronous producers and a consumer", producers: 4, consume: meanwhile},
	{name: "ordered", title: "Four asynchronous producers with keys, and a consumer", producers: 4, consume: meanwhile, keyed: true},
	{name: "pipelined", title: "Four asynchronous producers", producers: 4},
	{name: "single", title: "One connection, one message at a time", producers: 1, batch: 1},
	{name: "connections", title: "64 connections, one message at a time on each", producers: 64, batch: 1},
	{name: "batches", title: "Four connections, one batch of 32 at a time on each", producers: 4, batch: batchSize},
	{name: "transactions", title: "16 producers, one transaction of 100 records at a time on each", producers: 16, batch: 100, transacts: true},
	{name: "backlog", title: "One consumer reads a backlog", producers: 4, consume: afterwards},
}

// keys returns the keys that a producer uses in turn; one empty key if the load has none.
func (l load) keys() []string {
	if !l.keyed {
		return []string{""}
	}
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = strconv.Itoa(10_000 + i)
	}
	return keys
}

// A topic is a new, empty topic, reached through its system's Go client.
type topic interface {
	// producer connects. It calls done once for each sendAsync.
	producer(ctx context.Context, j job, done func(error)) (producer, error)
	// consume reads from the first message until ctx ends, and tells the reader what arrives.
	consume(ctx context.Context, r *reader) error
	close(ctx context.Context) error
}

type producer interface {
	// send waits until all bodies are acknowledged.
	send(ctx context.Context, bodies [][]byte) error
	sendAsync(ctx context.Context, body []byte)
	close()
}

// library drives a system through its Go client, in this process.
func library(open func(context.Context, job) (topic, error)) driver {
	return func(ctx context.Context, j job) (m measurement, err error) {
		var topics []topic
		defer func() {
			for _, t := range topics {
				err = errors.Join(err, t.close(ctx))
			}
		}()
		for i := range 1 + j.load.others {
			own := j
			own.topic += "-" + strconv.Itoa(i)
			t, err := open(ctx, own)
			if err != nil {
				return m, err
			}
			topics = append(topics, t)
		}
		return measure(ctx, j, topics[0], topics[1:])
	}
}
