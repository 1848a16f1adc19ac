package history

import (
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// Metric names what is measured. Rates are per second.
type Metric string

// Metrics of the cluster, which have no subject.
const (
	In           Metric = "in"
	Out          Metric = "out"
	InBytes      Metric = "in-bytes"
	Lag          Metric = "lag"
	DeadLetters  Metric = "dead-letters"
	Timers       Metric = "timers"
	Transactions Metric = "transactions"
	Connections  Metric = "connections"
	LogBytes     Metric = "log-bytes"
	DiskUse      Metric = "disk-use" // of the fullest disk, from 0 to 1
)

// Metrics of a topic, a group, a [Subscription] or a [Replica].
const (
	TopicIn            Metric = "topic-in"
	TopicOut           Metric = "topic-out"
	TopicInBytes       Metric = "topic-in-bytes"
	TopicStored        Metric = "topic-stored"
	TopicBytes         Metric = "topic-bytes"
	GroupOut           Metric = "group-out"
	GroupDone          Metric = "group-done"
	GroupLag           Metric = "group-lag"
	GroupLagAge        Metric = "group-lag-age" // seconds
	GroupRetries       Metric = "group-retries"
	GroupMembers       Metric = "group-members"
	GroupDeadLetters   Metric = "group-dead-letters"
	ReplicaLogBytes    Metric = "replica-log-bytes"
	ReplicaDiskFree    Metric = "replica-disk-free" // bytes
	ReplicaDiskUse     Metric = "replica-disk-use"  // from 0 to 1
	ReplicaBehind      Metric = "replica-behind"    // bytes
	ReplicaSync        Metric = "replica-sync"      // seconds that the slowest 1 % of the syncs took at least
	SubscriptionLag    Metric = "subscription-lag"
	SubscriptionLagAge Metric = "subscription-lag-age" // seconds
)

// Replica is the subject for a node's replica of a shard.
func Replica(node, shard string) string { return node + "/" + shard }

// Subscription is the subject for a group in one topic.
func Subscription(group, topic string) string { return group + "/" + topic }

// stored returns a subject of the metric with the stored names of its topic and group.
func (m Metric) stored(subject string) string {
	kind, _, _ := strings.Cut(string(m), "-")
	if slash := strings.LastIndexByte(subject, '/'); kind == "subscription" && slash >= 0 {
		return Subscription(names.StoredGroup(subject[:slash]), names.StoredTopic(subject[slash+1:]))
	}
	return names.Stored(kind, subject)
}

// measure calls put for each value of a sample, the most important first, in case not all series can be kept.
func measure(s *sample.Sample, put func(m Metric, subject string, value float64)) {
	all := &s.Totals
	put(In, "", all.InRate)
	put(Out, "", all.OutRate)
	put(InBytes, "", all.InByteRate)
	put(Lag, "", float64(all.Lag))
	put(DeadLetters, "", float64(all.DeadLetters))
	put(Timers, "", float64(all.Timers))
	put(Transactions, "", float64(all.Transactions))
	put(Connections, "", float64(all.Connections))
	put(LogBytes, "", float64(all.LogBytes))
	put(DiskUse, "", all.DiskUse)
	for i := range s.Replicas {
		r := &s.Replicas[i]
		subject := Replica(r.Node, r.Shard)
		put(ReplicaLogBytes, subject, float64(r.LogBytes))
		put(ReplicaDiskFree, subject, float64(r.DiskFree))
		put(ReplicaDiskUse, subject, r.DiskUse)
		put(ReplicaBehind, subject, float64(r.Behind))
		put(ReplicaSync, subject, r.Sync.Seconds())
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		put(GroupOut, g.Name, g.OutRate)
		put(GroupDone, g.Name, g.DoneRate)
		put(GroupLag, g.Name, float64(g.Lag))
		put(GroupLagAge, g.Name, g.LagAge.Seconds())
		put(GroupRetries, g.Name, g.RetryRate)
		put(GroupMembers, g.Name, float64(g.Members))
		put(GroupDeadLetters, g.Name, float64(g.DeadLetters))
	}
	for i := range s.Topics {
		t := &s.Topics[i]
		put(TopicIn, t.Name, t.InRate)
		put(TopicOut, t.Name, t.OutRate)
		put(TopicInBytes, t.Name, t.InByteRate)
		put(TopicStored, t.Name, float64(t.Stored))
		put(TopicBytes, t.Name, float64(t.Size.Bytes))
	}
	for i := range s.Groups {
		for _, sub := range s.Groups[i].Topics {
			if sub.Lag > 0 { // most have none, and need no subject
				subject := Subscription(s.Groups[i].Name, sub.Topic)
				put(SubscriptionLag, subject, float64(sub.Lag))
				put(SubscriptionLagAge, subject, sub.LagAge.Seconds())
			}
		}
	}
}

// Metrics lists all metrics.
func Metrics() (all []Metric) {
	behind := sample.Group{Topics: []sample.Subscription{{Lag: 1}}}
	one := sample.Sample{Replicas: make([]sample.Replica, 1), Groups: []sample.Group{behind}, Topics: make([]sample.Topic, 1)}
	measure(&one, func(m Metric, _ string, _ float64) { all = append(all, m) })
	return all
}
