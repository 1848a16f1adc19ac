package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"strings"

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
	jvm    bool     // lives through all rounds so that it stays warm; other servers start afresh for each run
}

func (t target) runs(l load) bool {
	if l.headline() {
		return slices.Contains(l.targets, t.name)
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

	headlineOnly = []string{}
	asyncLoads   = []string{"together", "pipelined"}
	clusterLoads = []string{"together", "pipelined", "connections"}
	sendLoads    = []string{"pipelined", "single", "connections", "batches"}
)

// Targets whose ratio is a goal are close to each other, so that their runs are too.
var targets = []target{
	{name: "metaq-unpacked-sync", system: metaQ, start: startMetaQ(1, "sync", unpacked...), drive: ownClient, loads: asyncLoads},
	{name: "metaq-sync", system: metaQ, start: startMetaQ(1, "sync"), drive: ownClient, keyed: true},
	{name: "kafka", system: kafka, start: startKafka(1), drive: library(openKafka), keyed: true, jvm: true},
	{name: "kafka-async", system: metaQ, start: startForKafka("async"), drive: library(openKafka), keyed: true},
	{name: "kafka-sync", system: metaQ, start: startForKafka("sync"), drive: library(openKafka), keyed: true},
	{name: "metaq-async", system: metaQ, start: startMetaQ(1, "async"), drive: ownClient, keyed: true},
	{name: "metaq-reuse", system: metaQ, start: startMetaQ(1, "async"), drive: library(openMetaQ(nil, client.ReuseMemory())), loads: []string{"together", "backlog"}},
	{name: "kafka-flush", system: kafka, start: startKafka(1, "log.flush.interval.messages=1"), drive: library(openKafka), loads: headlineOnly, jvm: true},
	{name: "java-kafka", system: kafka, start: startKafka(1), drive: driveJavaKafka, client: kafkaJava, loads: asyncLoads, jvm: true, shares: "kafka"},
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
	{name: "baseline-async", system: baseline, start: startMetaQ(1, "async"), drive: classicClient},
	{name: "classic-sync", system: metaQ, start: startMetaQ(1, "sync"), drive: classicClient},
	{name: "baseline-sync", system: baseline, start: startMetaQ(1, "sync"), drive: classicClient},
	{name: "rocketmq", system: rocketMQ, start: startRocketMQ, drive: classicClient, jvm: true},
	{name: "grpc-async", system: metaQ, start: startMetaQ(1, "async"), drive: grpcClient, loads: sendLoads},
	{name: "metaq-3-async", system: metaQ, start: startMetaQ(3, "async"), drive: ownClient, loads: clusterLoads},
	{name: "metaq-3-sync", system: metaQ, start: startMetaQ(3, "sync"), drive: ownClient, loads: clusterLoads, keyed: true},
	{name: "metaq-3-unpacked-sync", system: metaQ, start: startMetaQ(3, "sync", unpacked...), drive: ownClient, loads: asyncLoads},
	{name: "kafka-3", system: kafka, start: startKafka(3), drive: library(openKafka), loads: headlineOnly, jvm: true},
	{name: "nats-3", system: natsJS, start: startNATS(3), drive: library(openNATS), loads: clusterLoads},
	{name: "classic-3-sync", system: metaQ, start: startMetaQ(3, "sync"), drive: classicClient, loads: clusterLoads},
}

// A goal is a ratio that MetaQ should reach.
type goal struct {
	title                 string
	load, target, against string
	ratio                 float64 // 0 where the ratio is only shown
	tail                  bool    // of the p99.9 latency, which must stay below the ratio; otherwise of the rate
}

var goals = append([]goal{
	{"Producers and a consumer, 1 KiB", "together-1k", "metaq-async", "kafka", 1.3, false},
	{"The same, with ReuseMemory", "together-1k", "metaq-reuse", "kafka", 1.3, false},
	{"Producers and a consumer, 100 bytes", "together-100", "metaq-async", "kafka", 1.2, false},
	{"The same, with ReuseMemory", "together-100", "metaq-reuse", "kafka", 1.2, false},
	{"Pipelined sends, 1 KiB", "pipelined-1k", "metaq-async", "kafka", 1.4, false},
	{"The same, only MetaQ syncs", "pipelined-1k", "metaq-sync", "kafka", 1, false},
	{"Reading a backlog, 1 KiB", "backlog-1k", "metaq-async", "kafka", 1, false},
	{"The same, with ReuseMemory", "backlog-1k", "metaq-reuse", "kafka", 1, false},
	{"Reading a backlog, 100 bytes", "backlog-100", "metaq-async", "kafka", 1, false},
	{"The same, with ReuseMemory", "backlog-100", "metaq-reuse", "kafka", 1, false},
	{"Kafka's Go client, with a consumer, 1 KiB", "together-1k", "kafka-async", "kafka", 1, false},
	{"Three nodes, with a consumer, 1 KiB, only MetaQ syncs", "together-1k", "metaq-3-sync", "kafka-3", 3, false},
	{"Producers with keys, and a consumer", "ordered", "metaq-async", "kafka", 0, false},
	{"One connection, one message at a time", "single", "metaq-async", "redis", 1, false},
	{"Three nodes, 64 connections, only MetaQ syncs", "connections", "metaq-3-sync", "nats-3", 1.6, false},
	{"The same, classic client", "connections", "classic-3-sync", "nats-3", 0, false},
	{"The same, without syncs", "connections", "metaq-3-async", "nats-3", 0, false},
	{"p99.9 with batches of 32", "batches", "classic-async", "wire", 4, true},
	{"The same, without background syncs", "batches", "classic-unsynced", "wire", 0, true},
	{"The classic client while Kafka's port is open", "together", "classic-kafka-port", "classic-async", 0, false},
	{"Pipelined sends with TLS", "pipelined", "metaq-tls", "metaq-async", 0, false},
}, baselineGoals()...)

func baselineGoals() (list []goal) {
	for _, l := range loads {
		if l.keyed || l.headline() {
			continue
		}
		for _, durability := range []string{"async", "sync"} {
			list = append(list, goal{l.title, l.name, "classic-" + durability, "baseline-" + durability, 0.97, false})
		}
	}
	return list
}

func (g goal) needsBaseline() bool { return strings.HasPrefix(g.against, "baseline-") }
