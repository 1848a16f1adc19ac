package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"

	"github.com/metaqio/metaq/client"
)

// A target is a server in one configuration, and the client that drives it.
type target struct {
	name   string
	system string
	start  func(ctx context.Context, s *server) error
	drive  driver
	client string   // the Java client that drive needs
	shares string   // the target whose JVM it uses
	loads  []string // of the short loads; nil for all but the keyed ones
	keyed  bool     // it runs these too: its topics have queues, and its client chooses them by keys
	twinOf string   // the target that it repeats with the earlier build of -baseline
	jvm    bool     // lives through all rounds so that it stays warm; other servers start afresh for each run
}

func (t target) runs(l load) bool {
	if l.headline() {
		return slices.Contains(l.targets, cmp.Or(t.twinOf, t.name))
	}
	if l.transacts {
		return slices.Contains(transactingTargets, t.name)
	}
	if l.keyed {
		return t.keyed
	}
	return t.loads == nil || slices.Contains(t.loads, l.name)
}

func (t target) String() string { return t.name }

func (t target) server() string { return cmp.Or(t.shares, t.name) }

// programs names what has to be installed.
func (t target) programs() []string {
	if t.client == "" {
		return []string{t.system}
	}
	return []string{t.system, t.client}
}

// A driver runs a load in a new topic.
type driver func(ctx context.Context, j job) (measurement, error)

var (
	ownClient     = library(openMetaQ(nil))
	ownClientTLS  = library(openMetaQ(&tls.Config{InsecureSkipVerify: true})) // the server makes its certificate when it starts
	classicClient = generator{protocol: "classic"}.drive
	grpcClient    = generator{protocol: "grpc", window: 64}.drive
	wireClient    = generator{protocol: "classic", anyTopic: true}.drive

	// Like Kafka with its defaults, such a server gives the disk nothing during a run.
	startUnsynced = startMetaQ(1, "async", "--set", "sync-interval=1m", "--set", "checkpoint-bytes=64GiB")

	unpacked = []string{"--set", "packed-records=off"}

	transactingTargets = []string{"kafka", "kafka-sync", "kafka-flush", "kafka-3", "kafka-3-sync", "kafka-3-flush"}

	headlineOnly = []string{}
	asyncLoads   = []string{"together", "pipelined"}
	clusterLoads = []string{"together", "pipelined", "connections"}
	sendLoads    = []string{"pipelined", "single", "connections", "batches"}
)

// Targets whose ratio is a goal are close to each other, so that their runs are too.
var targets = withBaselines([]target{
	{name: "metaq-unpacked-sync", system: metaQ, start: startMetaQ(1, "sync", unpacked...), drive: ownClient, loads: asyncLoads},
	{name: "metaq-sync", system: metaQ, start: startMetaQ(1, "sync"), drive: ownClient, keyed: true},
	{name: "kafka", system: kafka, start: startKafka(1), drive: library(openKafka), keyed: true, jvm: true},
	{name: "kafka-async", system: metaQ, start: startForKafka(1, "async"), drive: library(openKafka), keyed: true},
	{name: "kafka-sync", system: metaQ, start: startForKafka(1, "sync"), drive: library(openKafka), keyed: true},
	{name: "metaq-async", system: metaQ, start: startMetaQ(1, "async"), drive: ownClient, keyed: true},
	{name: "metaq-reuse", system: metaQ, start: startMetaQ(1, "async"), drive: library(openMetaQ(nil, client.ReuseMemory())), loads: []string{"together", "backlog"}},
	{name: "kafka-flush", system: kafka, start: startKafka(1, "log.flush.interval.messages=1"), drive: library(openKafka), loads: headlineOnly, jvm: true},
	{name: "java-kafka", system: kafka, start: startKafka(1), drive: driveJavaKafka, client: kafkaJava, loads: asyncLoads, jvm: true, shares: "kafka"},
	{name: "java-kafka-async", system: metaQ, start: startForKafka(1, "async"), drive: driveJavaKafka, client: kafkaJava, loads: asyncLoads},
	{name: "java-async", system: metaQ, start: startMetaQ(1, "async"), drive: driveJavaRocketMQ, client: rocketMQJava, loads: asyncLoads},
	{name: "java-rocketmq", system: rocketMQ, start: startRocketMQ, drive: driveJavaRocketMQ, client: rocketMQJava, loads: asyncLoads, jvm: true, shares: "rocketmq"},
	{name: "metaq-unsynced", system: metaQ, start: startUnsynced, drive: ownClient, loads: []string{"together", "pipelined"}},
	{name: "redis", system: redisDB, start: startRedis, drive: library(openRedis)},
	{name: "metaq-tls", system: metaQ, start: startMetaQ(1, "async"), drive: ownClientTLS},
	{name: "nats", system: natsJS, start: startNATS(1), drive: library(openNATS)},
	{name: "classic-unsynced", system: metaQ, start: startUnsynced, drive: classicClient, loads: []string{"batches"}},
	{name: "wire", system: bareWire, start: startWire, drive: wireClient, loads: sendLoads},
	{name: "classic-async", system: metaQ, start: startMetaQ(1, "async"), drive: classicClient},
	{name: "classic-kafka-port", system: metaQ, start: startMetaQ(1, "async", "--kafka-port=0"), drive: classicClient, loads: []string{"together", "pipelined"}},
	{name: "classic-sync", system: metaQ, start: startMetaQ(1, "sync"), drive: classicClient},
	{name: "rocketmq", system: rocketMQ, start: startRocketMQ, drive: classicClient, jvm: true},
	{name: "grpc-async", system: metaQ, start: startMetaQ(1, "async"), drive: grpcClient, loads: sendLoads},
	{name: "metaq-3-async", system: metaQ, start: startMetaQ(3, "async"), drive: ownClient, loads: clusterLoads},
	{name: "metaq-3-sync", system: metaQ, start: startMetaQ(3, "sync"), drive: ownClient, loads: clusterLoads, keyed: true},
	{name: "metaq-3-unpacked-sync", system: metaQ, start: startMetaQ(3, "sync", unpacked...), drive: ownClient, loads: asyncLoads},
	{name: "kafka-3", system: kafka, start: startKafka(3), drive: library(openKafka), loads: headlineOnly, jvm: true},
	{name: "kafka-3-sync", system: metaQ, start: startForKafka(3, "sync"), drive: library(openKafka), loads: headlineOnly},
	{name: "kafka-3-flush", system: kafka, start: startKafka(3, "log.flush.interval.messages=1"), drive: library(openKafka), loads: headlineOnly, jvm: true},
	{name: "java-kafka-3", system: kafka, start: startKafka(3), drive: driveJavaKafka, client: kafkaJava, loads: headlineOnly, jvm: true, shares: "kafka-3"},
	{name: "java-kafka-3-async", system: metaQ, start: startForKafka(3, "async"), drive: driveJavaKafka, client: kafkaJava, loads: headlineOnly},
	{name: "nats-3", system: natsJS, start: startNATS(3), drive: library(openNATS), loads: clusterLoads},
	{name: "classic-3-sync", system: metaQ, start: startMetaQ(3, "sync"), drive: classicClient, loads: clusterLoads},
	{name: "amqp-async", system: metaQ, start: startForAMQP(1, "async"), drive: driveAMQP, client: perfTest, loads: headlineOnly},
	{name: "rabbitmq", system: rabbitMQ, start: startRabbitMQ(1), drive: driveAMQP, client: perfTest, loads: headlineOnly},
	{name: "amqp-sync", system: metaQ, start: startForAMQP(1, "sync"), drive: driveAMQP, client: perfTest, loads: headlineOnly},
	{name: "amqp-3-sync", system: metaQ, start: startForAMQP(3, "sync"), drive: driveAMQP, client: perfTest, loads: headlineOnly},
	{name: "rabbitmq-3", system: rabbitMQ, start: startRabbitMQ(3), drive: driveAMQP, client: perfTest, loads: headlineOnly},
})

const baselinePrefix = "baseline-"

// withBaselines adds a twin behind each target of MetaQ, whose server is the earlier build.
func withBaselines(own []target) (all []target) {
	for _, t := range own {
		all = append(all, t)
		if t.system == metaQ {
			t.name, t.twinOf, t.system = baselinePrefix+t.name, t.name, baseline
			all = append(all, t)
		}
	}
	return all
}
