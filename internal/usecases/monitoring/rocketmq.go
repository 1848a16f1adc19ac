package monitoring

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

const rocketPrefix = "rocketmq_"

// rocketMQ says that a family has RocketMQ 5's name and common labels.
func (f *family) rocketMQ() bool { return strings.HasPrefix(f.name, rocketPrefix) }

type emitter = func(v float64, labels ...string)

func rocket(name, help string, labels []string, each func(*scrape, emitter)) family {
	f := family{heading: aboutRocketMQ, name: rocketPrefix + name, help: help, kind: gauge, shard: true, labels: labels, each: each}
	if strings.HasSuffix(name, "_total") {
		f.kind = counter
	}
	return f
}

// withUnit appends the unit to the name, as RocketMQ's Prometheus exporter does. The name without the unit stays as an alias.
func (f family) withUnit(unit string) family {
	f.alias, f.name = f.name, f.name+"_"+unit
	return f
}

// RocketMQ's storage and timer metrics have these labels, always with the values "local" and "disk" unless storage is tiered.
var storageLabels = []string{"storage_type", "storage_medium"}

func isSystem(group, topic string) string {
	return strconv.FormatBool(message.IsSystemGroup(group) || message.IsSystemTopic(topic))
}

func rocketTrafficFamilies() []family {
	pairLabels := []string{"consumer_group", "topic", "is_retry", "is_system"}
	pair := func(group, topic string) []string {
		return []string{group, topic, strconv.FormatBool(message.IsRetryTopic(topic)), isSystem(group, topic)}
	}
	in := func(name, help string, i int) family {
		return rocket(name, help, []string{"topic", "message_type", "is_system"}, func(s *scrape, emit emitter) {
			for _, x := range s.in.shown {
				emit(float64(x.counts[i]), x.topic, cmp.Or(lower(x.messageType), "normal"), isSystem("", x.topic))
			}
		})
	}
	out := func(name, help string, i int) family {
		return rocket(name, help, pairLabels, func(s *scrape, emit emitter) {
			for _, x := range s.out.shown {
				emit(float64(x.counts[i]), pair(x.group, x.topic)...)
			}
		})
	}
	behind := func(name, help string, of func(lag) int64) family {
		return rocket("consumer_"+name, help, pairLabels, func(s *scrape, emit emitter) {
			for _, l := range s.worst {
				emit(float64(of(l)), pair(l.group.Name, l.Topic)...)
			}
		})
	}
	return []family{
		in("messages_in_total", "Messages that became visible in a topic; message_type is that of the topic.", 0),
		in("throughput_in_total", "Bytes that became visible in a topic.", 1),
		{
			heading: aboutRocketMQ, name: rocketPrefix + "message_size", kind: histogram, shard: true,
			help: "Stored bytes of messages, each counted at its topic's average between two readings.",
			spread: func(s *scrape, emit func(*dto.Histogram, ...string)) {
				emit(cumulative(s.sizes[:], float64(s.sizesSum), func(i int) float64 { return float64(sizeBounds[i]) }))
			},
		},
		out("messages_out_total", "Messages pulled or popped, or committed by a Kafka group.", 0),
		out("throughput_out_total", "Bytes pulled or popped.", 1),
		behind("lag_messages", "Messages not yet acknowledged, before filtering.", func(l lag) int64 { return l.Lag }),
		behind("lag_latency", "Age of the oldest unacknowledged message in milliseconds.", func(l lag) int64 { return l.LagAge.Milliseconds() }).
			withUnit("milliseconds"),
		behind("inflight_messages", "Messages delivered but not yet acknowledged.", func(l lag) int64 { return l.InFlight }),
		behind("ready_messages", "Messages not yet delivered.", func(l lag) int64 { return l.Lag - l.InFlight }),
		behind("queueing_latency", "Age of the oldest undelivered message in milliseconds.", func(l lag) int64 { return l.ReadyAge.Milliseconds() }).
			withUnit("milliseconds"),
		rocket("send_to_dlq_messages_total", "Dead letters.", []string{"consumer_group", "is_system"}, func(s *scrape, emit emitter) {
			for _, x := range s.dead.shown {
				emit(float64(x.counts[0]), x.group, isSystem(x.group, ""))
			}
		}),
		rocket("producer_connections", "Connected members of producer groups.",
			[]string{"language", "version", "protocol_type"}, producerConnections),
		rocket("consumer_connections", "Connected members of consumer groups.",
			[]string{"consumer_group", "language", "version", "consume_mode", "protocol_type", "is_system"}, consumerConnections),
	}
}

func rocketShardFamilies() []family {
	number := func(name, help string, of func(s *scrape) int64) family {
		f := rocket(name, help, nil, nil)
		f.value = func(s *scrape) float64 { return float64(of(s)) }
		return f
	}
	storage := func(name, help string, of func(s *scrape) int64) family {
		return rocket(name, help, storageLabels, func(s *scrape, emit emitter) {
			emit(float64(max(of(s), 0)), "local", "disk")
		})
	}
	behind := func(s *scrape, at message.Position) int64 { return int64(s.broker.Shard().Log().Tail() - at) }
	return []family{
		number("broker_permission", "Permission bits of the broker: 2 write, 4 read.", func(s *scrape) int64 { return int64(s.broker.Config().Permission) }),
		number("topic_number", "Topics.", func(s *scrape) int64 { return int64(s.gauges.Topics) }),
		number("consumer_group_number", "Consumer groups.", func(s *scrape) int64 { return int64(s.gauges.Groups) }),
		rocket("processor_watermark", "Requests queued for a worker; all count as admin.", []string{"processor"},
			func(s *scrape, emit emitter) { emit(float64(s.gauges.PoolWaiting), "admin") }),
		number("half_messages", "Open transactions.", func(s *scrape) int64 { return int64(s.gauges.Transactions) }),
		number("commit_messages_total", "Committed transactions.", func(s *scrape) int64 { return s.broker.Stats.Ended[entry.Commit].Load() }),
		number("rollback_messages_total", "Transactions rolled back.", func(s *scrape) int64 { return s.broker.Stats.Ended[entry.Rollback].Load() }),
		storage("timing_messages", "Pending delayed messages.", func(s *scrape) int64 { return int64(s.gauges.Timers) }),
		storage("timer_enqueue_total", "Delayed messages stored.", func(s *scrape) (n int64) {
			for _, name := range []string{message.TopicSchedule, message.TopicTimer} {
				if t := s.reading.Topic(name); t != nil {
					n += t.In
				}
			}
			return n
		}),
		storage("timer_dequeue_total", "Delayed messages delivered.", func(s *scrape) int64 { return s.broker.Stats.Delivered.Load() }),
		storage("timer_dequeue_latency", "Milliseconds that the earliest delayed message is overdue.",
			func(s *scrape) int64 { return s.gauges.TimerOverdue.Milliseconds() }).withUnit("milliseconds"),
		number("pop_revive_retry_messages_total", "Popped messages retried.", func(s *scrape) int64 { return s.broker.Stats.PopRetries.Load() }),
		storage("storage_size", "Used bytes of the disk.", func(s *scrape) int64 { return s.diskTotal - s.diskFree }).withUnit("bytes"),
		storage("storage_flush_behind_bytes", "Log not yet synced.", func(s *scrape) int64 { return behind(s, s.broker.Shard().Log().Synced()) }),
		storage("storage_dispatch_behind_bytes", "Log not yet visible to consumers.", func(s *scrape) int64 { return behind(s, s.broker.Shard().Applied()) }),
		storage("storage_message_reserve_time", "Age of the oldest log entry in milliseconds.", func(s *scrape) int64 {
			if len(s.segments) == 0 || s.segments[0].FirstTime == 0 {
				return 0
			}
			return time.Now().UnixMilli() - s.segments[0].FirstTime
		}).withUnit("milliseconds"),
	}
}

func rocketTimingFamilies() []family {
	read := func(s *scrape, what metrics.Timed) *dto.Histogram {
		counts, bounds, sum := s.broker.Stats.Timings.Read(what)
		return cumulative(counts, sum, func(i int) float64 { return float64(bounds[i]) })
	}
	timing := func(name, help string, what metrics.Timed) family {
		f := rocket(name, help, nil, nil)
		f.kind, f.spread = histogram, func(s *scrape, emit func(*dto.Histogram, ...string)) { emit(read(s, what)) }
		return f
	}
	rpc := rocket("rpc_latency", "Milliseconds to the answer of sends, and of pulls that do not wait, by any protocol.", []string{"request_code", "is_long_polling"}, nil)
	rpc.kind, rpc.spread = histogram, func(s *scrape, emit func(*dto.Histogram, ...string)) {
		emit(read(s, metrics.PullRequest), "pull_message", "false")
		emit(read(s, metrics.SendRequest), "send_message_v2", "false")
	}
	delay := rocket("delay_message_latency", "Seconds of delay that producers ask for.", storageLabels, nil)
	delay.kind, delay.spread = histogram, func(s *scrape, emit func(*dto.Histogram, ...string)) { emit(read(s, metrics.Delay), "local", "disk") }
	return []family{
		rpc.withUnit("milliseconds"),
		timing("topic_create_execution_time", "Milliseconds that an administrator's creating or changing a topic takes.", metrics.TopicChange).
			withUnit("milliseconds"),
		timing("consumer_group_create_execution_time", "Milliseconds that an administrator's creating or changing a group takes.", metrics.GroupChange).
			withUnit("milliseconds"),
		timing("finish_message_latency", "Seconds from a half message to the end of its transaction; seconds in RocketMQ too, despite the name.", metrics.Transaction).
			withUnit("milliseconds"),
		delay.withUnit("seconds"),
	}
}

// connection has the label values of a series of connections.
type connection struct{ group, language, version, mode, protocol string }

func connectionOf(c *clients.Client) connection {
	version := strings.ReplaceAll(strings.ReplaceAll(c.VersionName(), ".", "_"), "-", "_")
	return connection{language: lower(c.Language), version: "v" + lower(version), protocol: c.Protocol()}
}

// commonest calls f with the n commonest kinds of connections, and with the sum of the others.
func commonest(counts map[connection]int, n int, f func(count float64, c connection)) {
	type kind struct {
		connection
		count int
	}
	kinds, rest := make([]*kind, 0, len(counts)), map[string]int{}
	for c, count := range counts {
		kinds = append(kinds, &kind{c, count})
	}
	n = best(kinds, n, func(a, b *kind) int { return cmp.Or(b.count-a.count, strings.Compare(a.group, b.group)) })
	for _, k := range kinds[:n] {
		f(float64(k.count), k.connection)
	}
	for _, k := range kinds[n:] {
		rest[k.protocol] += k.count
	}
	for _, protocol := range slices.Sorted(maps.Keys(rest)) {
		f(float64(rest[protocol]), connection{others, others, others, others, protocol})
	}
}

func producerConnections(s *scrape, emit emitter) {
	counts := map[connection]int{}
	for _, members := range s.broker.Clients.AllProducers() {
		for _, p := range members {
			counts[connectionOf(p.Client)]++
		}
	}
	commonest(counts, s.conf.Top, func(n float64, c connection) { emit(n, c.language, c.version, c.protocol) })
}

func consumerConnections(s *scrape, emit emitter) {
	counts, modes := make(map[connection]int, s.gauges.ConsumerGroups), map[string]string{"CONSUME_ACTIVELY": "pull", "CONSUME_POP": "pop"}
	for i := range s.reading.Groups {
		if g := &s.reading.Groups[i]; g.Members > 0 {
			for _, m := range s.broker.Clients.Members(g.Name) {
				c := connectionOf(m.Client)
				c.group, c.mode = g.Name, cmp.Or(modes[m.Consumer.Type], "push")
				counts[c]++
			}
		}
	}
	commonest(counts, s.conf.Top, func(n float64, c connection) {
		emit(n, c.group, c.language, c.version, c.mode, c.protocol, isSystem(c.group, ""))
	})
}
