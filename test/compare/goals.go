package main

import "slices"

// A goal is a ratio that MetaQ should reach.
type goal struct {
	title                 string
	load, target, against string
	ratio                 float64 // 0 where the ratio is only shown
	tail                  bool    // of the highest percentile of the latency, which must stay below the ratio; otherwise of the rate
}

// A goalSet is the goals that one command measures.
type goalSet struct {
	name, title string
	goals       []goal
}

func (s goalSet) String() string { return s.name }

var goalSets = []goalSet{
	{"main", "Main goals", mainGoals},
	{"manual", "The rows and charts of the manual", manualGoals()},
	{"baseline", "The other loads of the manual against the earlier build", baselineGoals()},
	{"further", "Further goals", furtherGoals},
	{"transactions", "Kafka's transactions, with Kafka's Go client on both", transactionGoals},
	{"rabbitmq", "Against RabbitMQ, with its clients on both", rabbitMQGoals},
}

var mainGoals = []goal{
	{"Classic producers and a consumer", "together", "classic-async", "baseline-classic-async", 1, false},
	{"A classic consumer reads a backlog", "backlog", "classic-async", "baseline-classic-async", 1, false},
	{"Kafka's Go client on both, with a consumer, 1 KiB", "together-1k", "kafka-async", "kafka", 1, false},
	{"The same, reading a backlog", "backlog-1k", "kafka-async", "kafka", 1, false},
	{"Kafka's Java client on both, with a consumer", "together-1k", "java-kafka-async", "java-kafka", 1, false},
	{"The same, three nodes", "together-1k", "java-kafka-3-async", "java-kafka-3", 2, false},
	{"Each system's Go client, with a consumer, 1 KiB", "together-1k", "metaq-async", "kafka", 1.4, false},
	{"The same, only MetaQ syncs", "together-1k", "metaq-sync", "kafka", 1, false},
	{"Each system's Go client, with a consumer, 100 bytes", "together-100", "metaq-async", "kafka", 1.1, false},
	{"The same, compressed JSON", "json-1k", "metaq-async", "kafka", 1, false},
	{"Reading a backlog, 1 KiB", "backlog-1k", "metaq-async", "kafka", 1, false},
	{"Reading a backlog, 100 bytes", "backlog-100", "metaq-async", "kafka", 1, false},
	{"Reading a backlog that is not in the page cache", "cold-1k", "metaq-async", "kafka", 1, false},
	{"The same, one of eight topics, beside producers", "cold-topics-1k", "metaq-async", "kafka", 1, false},
}

var furtherGoals = []goal{
	{"Pipelined sends, 1 KiB", "pipelined-1k", "metaq-async", "kafka", 1.4, false},
	{"The same, only MetaQ syncs", "pipelined-1k", "metaq-sync", "kafka", 1, false},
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
}

var transactionGoals = []goal{
	{"One node, both sync", "transactions", "kafka-sync", "kafka-flush", 2, false},
	{"One node, defaults: only MetaQ syncs", "transactions", "kafka-sync", "kafka", 0, false},
	{"Three nodes, both sync", "transactions", "kafka-3-sync", "kafka-3-flush", 2, false},
	{"Three nodes, defaults: only MetaQ syncs", "transactions", "kafka-3-sync", "kafka-3", 0, false},
}

var rabbitMQGoals = []goal{
	{"A classic queue on one node, neither syncs", "queue-1k", "amqp-async", "rabbitmq", 1.5, false},
	{"The same, only MetaQ syncs", "queue-1k", "amqp-sync", "rabbitmq", 0, false},
	{"A quorum queue on three nodes, both sync", "queue-1k", "amqp-3-sync", "rabbitmq-3", 3, false},
	{"p99 at 5,000 a second, one node", "queue-steady", "amqp-async", "rabbitmq", 1, true},
	{"The same, three nodes", "queue-steady", "amqp-3-sync", "rabbitmq-3", 1, true},
	{"Messages through many queues", "queues-many", "amqp-async", "rabbitmq", 0, false},
	{"Temporary queues, one node", "queues-temporary", "amqp-async", "rabbitmq", 0, false},
	{"The same, three nodes", "queues-temporary", "amqp-3-sync", "rabbitmq-3", 0, false},
}

// manualGoals has the rows of the summary and the bars of the latency chart.
func manualGoals() (list []goal) {
	for _, p := range pairs {
		list = append(list, goal{p.load, p.load, p.target, p.against, 0, false})
	}
	for _, l := range loads {
		if l.rate > 0 && l.queues == noQueues {
			list = append(list, goal{l.name, l.name, "metaq-async", "kafka", 0, true}, goal{l.name, l.name, "metaq-sync", "kafka", 0, true})
		}
	}
	return list
}

// baselineGoals has the loads of the manual that no main goal has.
func baselineGoals() (list []goal) {
	for _, m := range manualGoals() {
		has := func(g goal) bool { return g.load == m.load && g.target == m.target }
		if !slices.ContainsFunc(mainGoals, has) && !slices.ContainsFunc(list, has) {
			m.against = baselinePrefix + m.target
			list = append(list, m)
		}
	}
	return list
}

// needs reports whether a goal of the set needs a turn.
func (s goalSet) needs(t turn) bool {
	return slices.ContainsFunc(s.goals, func(g goal) bool {
		return g.load == t.load.name && (g.target == t.target.name || g.against == t.target.name)
	})
}
