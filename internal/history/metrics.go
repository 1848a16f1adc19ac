package history

import "github.com/metaqio/metaq/internal/sample"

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

// Metrics of a topic, a group or a [Replica].
const (
	TopicIn          Metric = "topic-in"
	TopicOut         Metric = "topic-out"
	TopicInBytes     Metric = "topic-in-bytes"
	TopicStored      Metric = "topic-stored"
	GroupOut         Metric = "group-out"
	GroupLag         Metric = "group-lag"
	GroupLagAge      Metric = "group-lag-age" // seconds
	GroupRetries     Metric = "group-retries"
	GroupMembers     Metric = "group-members"
	GroupDeadLetters Metric = "group-dead-letters"
	ReplicaLogBytes  Metric = "replica-log-bytes"
	ReplicaDiskFree  Metric = "replica-disk-free" // bytes
)

// Replica is the subject for a node's replica of a shard.
func Replica(node, shard string) string { return node + "/" + shard }

// measure reports the values of a sample, those first that matter most when not all can be kept.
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
		put(ReplicaLogBytes, Replica(r.Node, r.Shard), float64(r.LogBytes))
		put(ReplicaDiskFree, Replica(r.Node, r.Shard), float64(r.DiskFree))
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		put(GroupOut, g.Name, g.OutRate)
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
	}
}

// Metrics lists all metrics.
func Metrics() (all []Metric) {
	one := sample.Sample{Replicas: make([]sample.Replica, 1), Groups: make([]sample.Group, 1), Topics: make([]sample.Topic, 1)}
	measure(&one, func(m Metric, _ string, _ float64) { all = append(all, m) })
	return all
}
