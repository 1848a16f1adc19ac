package main

import (
	"fmt"
	"slices"
	"strconv"
)

// A pair is a row of the summary: MetaQ and another system under one load.
type pair struct{ title, load, target, peer, against string }

var pairs = []pair{
	{"Producers and a consumer, 1 KiB", "together-1k", "metaq-async", "Kafka", "kafka"},
	{"– with ReuseMemory", "together-1k", "metaq-reuse", "Kafka", "kafka"},
	{"– only MetaQ syncs", "together-1k", "metaq-sync", "Kafka", "kafka"},
	{"– both sync", "together-1k", "metaq-sync", "Kafka", "kafka-flush"},
	{"– three nodes, only MetaQ syncs", "together-1k", "metaq-3-sync", "Kafka", "kafka-3"},
	{"– Kafka's Go client on both", "together-1k", "kafka-async", "Kafka", "kafka"},
	{"– Kafka's Java client on both", "together-1k", "java-kafka-async", "Kafka", "java-kafka"},
	{"– the same, three nodes", "together-1k", "java-kafka-3-async", "Kafka", "java-kafka-3"},
	{"– each system's Java client", "together-1k", "java-async", "Kafka", "java-kafka"},
	{"– RocketMQ's Java client on both", "together-1k", "java-async", "RocketMQ", "java-rocketmq"},
	{"– JSON, compressed by the clients", "json-1k", "metaq-async", "Kafka", "kafka"},
	{"Producers and a consumer, 100 bytes", "together-100", "metaq-async", "Kafka", "kafka"},
	{"– with ReuseMemory", "together-100", "metaq-reuse", "Kafka", "kafka"},
	{"Producers alone, 1 KiB", "pipelined-1k", "metaq-async", "Kafka", "kafka"},
	{"– only MetaQ syncs", "pipelined-1k", "metaq-sync", "Kafka", "kafka"},
	{"Reading a backlog, 1 KiB", "backlog-1k", "metaq-async", "Kafka", "kafka"},
	{"– with ReuseMemory", "backlog-1k", "metaq-reuse", "Kafka", "kafka"},
	{"– Kafka's Go client on both", "backlog-1k", "kafka-async", "Kafka", "kafka"},
	{"– not in the page cache", "cold-1k", "metaq-async", "Kafka", "kafka"},
	{"– the same, one of eight topics", "cold-topics-1k", "metaq-async", "Kafka", "kafka"},
	{"Reading a backlog, 100 bytes", "backlog-100", "metaq-async", "Kafka", "kafka"},
	{"– with ReuseMemory", "backlog-100", "metaq-reuse", "Kafka", "kafka"},
	{"One sender that waits for each answer", "single", "metaq-async", "Kafka", "kafka"},
	{"– against Redis", "single", "metaq-async", "Redis", "redis"},
	{"– against NATS", "single", "metaq-async", "NATS", "nats"},
	{"– only MetaQ syncs", "single", "metaq-sync", "Kafka", "kafka"},
	{"64 such senders", "connections", "metaq-async", "Kafka", "kafka"},
	{"– against Redis", "connections", "metaq-async", "Redis", "redis"},
	{"– against NATS", "connections", "metaq-async", "NATS", "nats"},
	{"– a classic client on both", "connections", "classic-async", "RocketMQ", "rocketmq"},
	{"– three nodes, only MetaQ syncs", "connections", "metaq-3-sync", "NATS", "nats-3"},
}

// runs returns the runs of both sides from the rounds in which both ran.
func (p pair) runs(records []record) (ours, theirs runs) {
	ours, theirs = runsOf(records, p.load, p.target), runsOf(records, p.load, p.against)
	return ours.beside(theirs), theirs.beside(ours)
}

func (list runs) beside(other runs) runs {
	return slices.DeleteFunc(slices.Clone(list), func(r record) bool {
		return !slices.ContainsFunc(other, func(o record) bool { return o.Round == r.Round })
	})
}

func summaryRows(records []record) [][]string {
	rows := [][]string{{"Load", "Peer", "MetaQ, messages/s", "Peer, messages/s", "Ratio", "MetaQ, µs", "Peer, µs", "Rounds"}}
	for _, p := range pairs {
		ours, theirs := p.runs(records)
		ratios := ours.ratios(theirs, rate)
		if len(ratios) == 0 {
			continue
		}
		ratio := decimals(ratios.median())
		if len(ratios) > 1 {
			ratio = fmt.Sprintf("%s (%.2f to %.2f)", ratio, slices.Min(ratios), slices.Max(ratios))
		}
		rows = append(rows, []string{
			p.title, p.peer, thousands(ours.values(rate).median()), thousands(theirs.values(rate).median()),
			ratio, ours.cpu(), theirs.cpu(), strconv.Itoa(len(ratios)),
		})
	}
	return rows
}
