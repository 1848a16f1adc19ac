package monitoring

import (
	"runtime"
	"slices"

	dto "github.com/prometheus/client_model/go"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// kind is the type of a metric, such as counter or gauge.
type kind byte

const (
	counter kind = iota
	gauge
	histogram
)

func (k kind) String() string { return [...]string{"counter", "gauge", "histogram"}[k] }

func (k kind) metricType() *dto.MetricType {
	return [...]dto.MetricType{dto.MetricType_COUNTER, dto.MetricType_GAUGE, dto.MetricType_HISTOGRAM}[k].Enum()
}

// family defines a metric: its name, help text and read function. The read function is value, or each for a metric with labels, or times or
// spread for a histogram.
type family struct {
	heading string // in the documentation
	name    string
	alias   string // an earlier name, under which the same series are also served
	help    string // one sentence
	kind    kind
	shard   bool // it is about a shard, and carries its name
	labels  []string

	value  func(s *scrape) float64
	each   func(s *scrape, emit func(v float64, labels ...string))
	times  func(s *scrape) stats.Snapshot
	spread func(s *scrape, emit func(h *dto.Histogram, labels ...string))
}

// The headings under which the documentation groups metrics.
const (
	aboutMessages    = "Sends and pulls"
	aboutTimers      = "Delayed messages and retries"
	aboutPops        = "Popped messages"
	aboutTxns        = "Transactions"
	aboutRouting     = "Routing"
	aboutLog         = "Log, views and disk"
	aboutGroups      = "Topics, groups and clients"
	aboutConnections = "Connections"
	aboutImports     = "Imports"
	aboutProcess     = "Process"
	aboutRocketMQ    = "RocketMQ 5 names"
)

// families are all metrics, in the order of the documentation.
var families = slices.Concat(messageFamilies(), timerFamilies(), popFamilies(), transactionFamilies(), routingFamilies(), logFamilies(), repairFamilies(), removalFamilies(), groupFamilies(), capacityFamilies(), topicFamilies(), latencyFamilies(),
	connectionFamilies(), protocolFamilies(), grpcFamilies(), kafkaFamilies(), floodFamilies(), standbyFamilies(), takeoverFamilies(), importFamilies(), backupFamilies(), archiveFamilies(), processFamilies(), historyFamilies(), auditFamilies(), spoolFamilies(),
	memoryFamilies(), rocketTrafficFamilies(), rocketShardFamilies(), rocketTimingFamilies())

// count defines a metric for one of a broker's counters.
func count(heading, name, help string, of func(*metrics.Stats) *stats.Counter) family {
	return family{heading: heading, name: name, help: help, kind: counter, shard: true, value: func(s *scrape) float64 {
		return float64(of(s.broker.Stats).Load())
	}}
}

// shardCount defines a metric for one of a shard's counters.
func shardCount(heading, name, help string, of func(*shard.Stats) *stats.Counter) family {
	return family{heading: heading, name: name, help: help, kind: counter, shard: true, value: func(s *scrape) float64 {
		return float64(of(&s.broker.Shard().Stats).Load())
	}}
}

// duration defines a metric for one of a shard's duration histograms.
func duration(name, help string, of func(*shard.Stats) *stats.Histogram) family {
	return family{heading: aboutLog, name: name, help: help, kind: histogram, shard: true, times: func(s *scrape) stats.Snapshot {
		return of(&s.broker.Shard().Stats).Snapshot()
	}}
}

// now defines a gauge for a current value of a shard or broker.
func now(heading, name, help string, value func(s *scrape) float64) family {
	return family{heading: heading, name: name, help: help, kind: gauge, shard: true, value: value}
}

// position defines a gauge for a position in the log.
func position(name, help string, of func(sh *shard.Shard, l *commitlog.Log) float64) family {
	return now(aboutLog, name, help, func(s *scrape) float64 { return of(s.broker.Shard(), s.broker.Shard().Log()) })
}

func messageFamilies() []family {
	return []family{
		count(aboutMessages, "metaq_sent_messages_total", "Messages accepted from producers.",
			func(s *metrics.Stats) *stats.Counter { return &s.Sends }),
		count(aboutMessages, "metaq_sent_bytes_total", "Bytes of accepted messages as they are stored.",
			func(s *metrics.Stats) *stats.Counter { return &s.SendBytes }),
		count(aboutMessages, "metaq_unnameable_tags_total", "Messages sent with a tag that no tag expression can select; the log names topic and producer.",
			func(s *metrics.Stats) *stats.Counter { return &s.UnnameableTags }),
		count(aboutMessages, "metaq_refused_sends_total", "Sends that were refused or failed, for any reason.",
			func(s *metrics.Stats) *stats.Counter { return &s.Refused }),
		{
			heading: aboutMessages, name: "metaq_refused_requests_total", kind: counter, shard: true, labels: []string{"reason"},
			help: "Rejected or failed requests, by reason; no-offset is normal for a new consumer group.",
			each: func(s *scrape, emit func(float64, ...string)) {
				for r := range refusal.Reasons {
					emit(float64(s.broker.Stats.RefusedFor[r].Load()), refusal.Reason(r).String())
				}
			},
		},
		now(aboutMessages, "metaq_sends_accepted",
			"1 while the node accepts sends or, as a follower, can pass them to a leader; 0 without a leader, or when the disk is full, hangs or has failed.",
			func(s *scrape) float64 { return oneIf(s.broker.Ready() == nil) }),
		count(aboutMessages, "metaq_pulls_total", "Pulls; a request for several queues counts once for each queue that it serves.", func(s *metrics.Stats) *stats.Counter { return &s.Pulls }),
		count(aboutMessages, "metaq_empty_pulls_total", "Pulls answered without a message.",
			func(s *metrics.Stats) *stats.Counter { return &s.EmptyPulls }),
		count(aboutMessages, "metaq_cold_pulls_total", "Pulls that had to read the disk, within the budget cold-read-bytes-per-second.",
			func(s *metrics.Stats) *stats.Counter { return &s.ColdPulls }),
		count(aboutMessages, "metaq_pulled_messages_total", "Messages given to consumers.",
			func(s *metrics.Stats) *stats.Counter { return &s.Pulled }),
		count(aboutMessages, "metaq_pulled_bytes_total", "Bytes of messages given to consumers.",
			func(s *metrics.Stats) *stats.Counter { return &s.PulledBytes }),
		{
			heading: aboutMessages, name: "metaq_pull_duration_seconds", kind: histogram, shard: true,
			help:  "Time to serve a pull, excluding long polls.",
			times: func(s *scrape) stats.Snapshot { return s.broker.Stats.PullTime.Snapshot() },
		},
		now(aboutMessages, "metaq_waiting_pulls", "Long-polling pulls and pops.",
			func(s *scrape) float64 { return float64(s.gauges.Waiting) }),
		now(aboutMessages, "metaq_waiting_pulls_limit", "Maximum long-polling pulls and pops (max-waiters).",
			func(s *scrape) float64 { return float64(s.gauges.WaitingLimit) }),
		count(aboutMessages, "metaq_replies_total", "Replies delivered to requesters.",
			func(s *metrics.Stats) *stats.Counter { return &s.Replies }),
		now(aboutMessages, "metaq_waiting_replies", "Replies that requesters have not confirmed yet.",
			func(s *scrape) float64 { return float64(s.gauges.Replies) }),
		now(aboutMessages, "metaq_waiting_replies_limit", "Maximum replies in flight (max-replies).",
			func(s *scrape) float64 { return float64(s.gauges.ReplyLimit) }),
		shardCount(aboutMessages, "metaq_duplicates_total", "Duplicate messages that were acknowledged but not stored (topic attribute dedup).",
			func(s *shard.Stats) *stats.Counter { return &s.Duplicates }),
		now(aboutMessages, "metaq_dedup_messages", "Messages in deduplication windows.",
			func(s *scrape) float64 { return float64(s.gauges.Dedup) }),
		now(aboutMessages, "metaq_dedup_messages_limit", "Maximum messages in all deduplication windows (max-dedup-messages).",
			func(s *scrape) float64 { return float64(s.gauges.DedupLimit) }),
		now(aboutMessages, "metaq_dedup_bytes", "Memory used by deduplication windows.",
			func(s *scrape) float64 { return float64(s.gauges.DedupBytes) }),
		now(aboutMessages, "metaq_pool_running", "Blocking requests (cold reads, administration) in progress.",
			func(s *scrape) float64 { return float64(s.gauges.PoolRunning) }),
		now(aboutMessages, "metaq_pool_waiting", "Blocking requests queued for a worker.",
			func(s *scrape) float64 { return float64(s.gauges.PoolWaiting) }),
		now(aboutMessages, "metaq_pool_waiting_limit", "Maximum queued blocking requests; further ones are rejected as busy.",
			func(s *scrape) float64 { return float64(s.gauges.PoolCapacity) }),
	}
}

func timerFamilies() []family {
	return []family{
		now(aboutTimers, "metaq_timers_pending", "Pending delayed messages.",
			func(s *scrape) float64 { return float64(s.gauges.Timers) }),
		count(aboutTimers, "metaq_timers_delivered_total", "Delayed messages delivered to their topics.",
			func(s *metrics.Stats) *stats.Counter { return &s.Delivered }),
		{
			heading: aboutTimers, name: "metaq_timer_lateness_seconds", kind: histogram, shard: true,
			help:  "Time from the due time of a delayed message to its delivery.",
			times: func(s *scrape) stats.Snapshot { return s.broker.Stats.Late.Snapshot() },
		},
		count(aboutTimers, "metaq_timers_recalled_total", "Delayed messages that were recalled before their time.",
			func(s *metrics.Stats) *stats.Counter { return &s.Recalled }),
		count(aboutTimers, "metaq_timers_undelivered_total", "Delayed messages that went to TIMER_UNDELIVERED_TOPIC, because their topics were gone.",
			func(s *metrics.Stats) *stats.Counter { return &s.Undelivered }),
		count(aboutTimers, "metaq_timers_unread_total", "Times that a delayed message could not be read when it was due; it is tried again.",
			func(s *metrics.Stats) *stats.Counter { return &s.TimersUnread }),
		now(aboutTimers, "metaq_timer_overdue_seconds", "How long the earliest pending delayed message is overdue, 0 if none is.",
			func(s *scrape) float64 { return s.gauges.TimerOverdue.Seconds() }),
		count(aboutTimers, "metaq_sent_back_messages_total", "Messages that consumers sent back to be consumed again.",
			func(s *metrics.Stats) *stats.Counter { return &s.SendBacks }),
		count(aboutTimers, "metaq_dead_letters_total", "Messages that consumers sent back for the last time: they went to a dead-letter topic.",
			func(s *metrics.Stats) *stats.Counter { return &s.DeadLetters }),
		count(aboutTimers, "metaq_dead_letters_resent_total", "Dead letters that were sent to their groups again.",
			func(s *metrics.Stats) *stats.Counter { return &s.Resent }),
		count(aboutTimers, "metaq_dead_letters_dismissed_total", "Dead letters that were dismissed.",
			func(s *metrics.Stats) *stats.Counter { return &s.Dismissed }),
		now(aboutTimers, "metaq_dead_letters_new", "Stored dead letters that are neither sent again nor dismissed.", func(s *scrape) (n float64) {
			if s.reading == nil { // only the leader counts them
				return 0
			}
			for i := range s.reading.Groups {
				n += float64(s.reading.Groups[i].DeadLetters)
			}
			return n
		}),
	}
}

func popFamilies() []family {
	return []family{
		count(aboutPops, "metaq_pops_total", "Pop requests.", func(s *metrics.Stats) *stats.Counter { return &s.Pops }),
		count(aboutPops, "metaq_popped_messages_total", "Messages given to consumers that pop.",
			func(s *metrics.Stats) *stats.Counter { return &s.Popped }),
		count(aboutPops, "metaq_pop_acknowledged_messages_total", "Popped messages that were acknowledged.",
			func(s *metrics.Stats) *stats.Counter { return &s.PopAcks }),
		now(aboutPops, "metaq_popped_messages", "Popped messages not yet acknowledged, excluding ordered pops.",
			func(s *scrape) float64 { return float64(s.gauges.Popped) }),
		now(aboutPops, "metaq_fifo_waiting_messages", "Messages that FIFO groups have read ahead and that wait for their turn in a message group.",
			func(s *scrape) float64 { return float64(s.gauges.Queued) }),
		count(aboutPops, "metaq_pop_retries_total", "Popped messages that were retried after their invisible time expired.",
			func(s *metrics.Stats) *stats.Counter { return &s.PopRetries }),
		count(aboutPops, "metaq_pop_dead_letters_total", "Popped messages moved to a dead-letter topic after their last attempt.",
			func(s *metrics.Stats) *stats.Counter { return &s.PopDead }),
		count(aboutPops, "metaq_pop_renewals_total", "Leases of gRPC push consumers that the server has extended.",
			func(s *metrics.Stats) *stats.Counter { return &s.PopRenewals }),
		count(aboutPops, "metaq_pop_released_total", "Popped messages that came back without counting an attempt, as after a cancelled receive.",
			func(s *metrics.Stats) *stats.Counter { return &s.PopReleased }),
		now(aboutPops, "metaq_lite_topics", "Lite topics in the shard.", func(s *scrape) float64 { return float64(s.gauges.LiteTopics) }),
		now(aboutPops, "metaq_lite_subscriptions", "Subscriptions of lite topics, counted by the leader of each shard of the parent topic.",
			func(s *scrape) float64 { return float64(s.gauges.LiteSubscriptions) }),
		count(aboutPops, "metaq_lite_topics_expired_total", "Idle lite topics that were deleted.",
			func(s *metrics.Stats) *stats.Counter { return &s.LiteExpired }),
	}
}

func logFamilies() []family {
	type S = shard.Stats
	return []family{
		duration("metaq_append_duration_seconds", "Time to encode, write, sync, commit and apply one group of batches.",
			func(s *S) *stats.Histogram { return &s.Append }),
		duration("metaq_sync_duration_seconds", "Time of one sync of the log.", func(s *S) *stats.Histogram { return &s.Sync }),
		duration("metaq_fold_duration_seconds", "Time to apply one committed entry to the views.", func(s *S) *stats.Histogram { return &s.Fold }),
		duration("metaq_checkpoint_duration_seconds", "Time to write one checkpoint of the views.", func(s *S) *stats.Histogram { return &s.Checkpoint }),
		shardCount(aboutLog, "metaq_log_entries_total", "Entries committed and applied.", func(s *S) *stats.Counter { return &s.Entries }),
		shardCount(aboutLog, "metaq_log_records_total", "Message records committed and applied.", func(s *S) *stats.Counter { return &s.Messages }),
		shardCount(aboutLog, "metaq_log_record_bytes_total", "Bytes of message records committed and applied.", func(s *S) *stats.Counter { return &s.Bytes }),
		shardCount(aboutLog, "metaq_log_void_records_total", "Message records discarded because their topic was deleted concurrently.",
			func(s *S) *stats.Counter { return &s.Dropped }),
		shardCount(aboutLog, "metaq_log_unreadable_total", "Unreadable commands and message records that were skipped.",
			func(s *S) *stats.Counter { return &s.Unreadable }),
		{heading: aboutLog, name: "metaq_damaged_messages_skipped_total", help: "Messages that groups did not get because no replica had them intact.",
			kind: counter, shard: true, value: func(s *scrape) float64 { return float64(s.broker.SkippedMessages()) }},
		position("metaq_log_start_position_bytes", "First position that the log still has.",
			func(_ *shard.Shard, l *commitlog.Log) float64 { return float64(l.Start()) }),
		position("metaq_log_tail_position_bytes", "End of the log.",
			func(_ *shard.Shard, l *commitlog.Log) float64 { return float64(l.Tail()) }),
		position("metaq_log_written_position_bytes", "Position up to which the log is written to the operating system.",
			func(_ *shard.Shard, l *commitlog.Log) float64 { return float64(l.Written()) }),
		position("metaq_log_synced_position_bytes", "Position up to which the log is synced to disk.",
			func(_ *shard.Shard, l *commitlog.Log) float64 { return float64(l.Synced()) }),
		position("metaq_log_applied_position_bytes", "Position up to which the log is applied and visible to consumers.",
			func(sh *shard.Shard, _ *commitlog.Log) float64 { return float64(sh.Applied()) }),
		position("metaq_log_checkpointed_position_bytes", "Position of the last checkpoint, from which a restart replays the log.",
			func(sh *shard.Shard, _ *commitlog.Log) float64 { return float64(sh.Checkpointed()) }),
		position("metaq_log_damaged_bytes", "Damaged bytes that no replica has.",
			func(_ *shard.Shard, l *commitlog.Log) float64 { return float64(l.DamagedBytes()) }),
		position("metaq_log_ring_bytes", "Size of the memory that holds the newest part of the log (ring-bytes).",
			func(_ *shard.Shard, l *commitlog.Log) float64 { return float64(l.RingBytes()) }),
		now(aboutLog, "metaq_log_segments", "Segments of the log.", func(s *scrape) float64 { return float64(len(s.segments)) }),
		now(aboutLog, "metaq_log_disk_bytes", "Disk space of the log, with compression and preallocation.", func(s *scrape) float64 { return float64(s.broker.Shard().Log().DiskBytes()) }),
		now(aboutLog, "metaq_log_segment_bytes", "Bytes of all segments of the log, before compression.", func(s *scrape) (n float64) {
			for _, seg := range s.segments {
				n += float64(seg.Size)
			}
			return n
		}),
		now(aboutLog, "metaq_log_oldest_segment_timestamp_seconds", "When the newest message of the oldest segment was stored, 0 when that is not known.",
			func(s *scrape) float64 {
				if len(s.segments) == 0 {
					return 0
				}
				return seconds(s.segments[0].LastTime)
			}),
		now(aboutLog, "metaq_disk_size_bytes", "Size of the disk under the shard, 0 when that is not known.",
			func(s *scrape) float64 { return float64(s.diskTotal) }),
		now(aboutLog, "metaq_disk_free_bytes", "Free space on the shard's disk.",
			func(s *scrape) float64 { return float64(s.diskFree) }),
		now(aboutLog, "metaq_disk_use_ratio", "Used fraction of the disk, which disk-max-use and disk-stop-use apply to.",
			func(s *scrape) float64 {
				if s.diskTotal == 0 {
					return 0
				}
				return 1 - float64(s.diskFree)/float64(s.diskTotal)
			}),
		now(aboutLog, "metaq_shard_leads", "1 while this node leads the shard.", func(s *scrape) float64 { return oneIf(s.broker.Shard().Leads()) }),
		now(aboutLog, "metaq_shard_failed", "1 when the shard has failed; the process is about to end.",
			func(s *scrape) float64 { return oneIf(s.broker.Shard().Failure() != nil) }),
	}
}

func groupFamilies() []family {
	number := func(name, help string, of func(g *broker.Gauges) int) family {
		return now(aboutGroups, name, help, func(s *scrape) float64 { return float64(of(&s.gauges)) })
	}
	return []family{
		number("metaq_topics", "Topics, the broker's own included.", func(g *broker.Gauges) int { return g.Topics }),
		number("metaq_queues", "Queues of all topics.", func(g *broker.Gauges) int { return g.Queues }),
		number("metaq_groups", "Consumer groups, the broker's own included.", func(g *broker.Gauges) int { return g.Groups }),
		{
			heading: aboutGroups, name: "metaq_group_lag_messages", kind: gauge, shard: true, labels: []string{"group", "topic"},
			help: "Messages of a topic that a consumer group has not consumed yet, for the pairs that are furthest behind (metrics-max-lags).",
			each: func(s *scrape, emit func(float64, ...string)) {
				for _, l := range s.lags {
					emit(float64(l.uncommitted()), l.group.Name, l.Topic)
				}
			},
		},
		{
			heading: aboutGroups, name: "metaq_group_lost_messages", kind: gauge, shard: true, labels: []string{"group", "topic"},
			help: "Messages that retention deleted before the group consumed them, for the pairs in metaq_group_lag_messages.",
			each: func(s *scrape, emit func(float64, ...string)) {
				for _, l := range s.lags {
					emit(float64(l.Lost), l.group.Name, l.Topic)
				}
			},
		},
		memberLagFamily(),
		count(aboutGroups, "metaq_overtaken_messages_total", "Messages that retention deleted before a group consumed them, summed over all groups.",
			func(s *metrics.Stats) *stats.Counter { return &s.Overtaken }),
		now(aboutGroups, "metaq_group_lags_left_out", "Pairs of consumer group and topic that metaq_group_lag_messages leaves out.",
			func(s *scrape) float64 { return float64(len(s.lagsLeft)) }),
		now(aboutGroups, "metaq_group_lag_left_out_messages", "Summed lag of the pairs that metaq_group_lag_messages leaves out.", func(s *scrape) (n float64) {
			for _, l := range s.lagsLeft {
				n += float64(l.uncommitted())
			}
			return n
		}),
		now(aboutGroups, "metaq_group_lags_limit", "Pairs of consumer group and topic that metaq_group_lag_messages may have (metrics-max-lags).",
			func(s *scrape) float64 { return float64(s.conf.MaxLags) }),
		{
			heading: aboutGroups, name: "metaq_group_members", kind: gauge, shard: true, labels: []string{"group"},
			help: "Connected members of the consumer groups that metaq_group_lag_messages has.",
			each: func(s *scrape, emit func(float64, ...string)) {
				for i, l := range s.lags { // in the order of groups
					if i == 0 || s.lags[i-1].group.Name != l.group.Name {
						emit(float64(l.group.Members), l.group.Name)
					}
				}
			},
		},
		{
			heading: aboutGroups, name: "metaq_group_conflicts", kind: gauge, shard: true, labels: []string{"group", "kind"},
			help: "1 while the members of a group differ in topics, filters or model, or share a client_id; at most metrics-max-lags series.",
			each: func(s *scrape, emit func(float64, ...string)) {
				all := s.broker.Clients.AllConflicts()
				for _, c := range all[:min(len(all), s.conf.MaxLags)] {
					emit(1, c.Group, c.Kind)
				}
			},
		},
		count(aboutGroups, "metaq_ignored_commits_total", "Offset commits that did not count, mostly from members that had lost the queue.",
			func(s *metrics.Stats) *stats.Counter { return &s.IgnoredCommits }),
		number("metaq_clients", "Clients that have sent a heartbeat and are connected.", func(g *broker.Gauges) int { return g.Clients }),
		number("metaq_consumers", "Memberships of connected clients in consumer groups.", func(g *broker.Gauges) int { return g.Consumers }),
		number("metaq_consumer_groups_online", "Consumer groups with connected members.", func(g *broker.Gauges) int { return g.ConsumerGroups }),
		number("metaq_producer_groups_online", "Producer groups with connected members.", func(g *broker.Gauges) int { return g.ProducerGroups }),
	}
}

func latencyFamilies() []family {
	latency := func(name, help string, from int) family {
		return family{
			heading: aboutGroups, name: name, help: help, kind: histogram, shard: true, labels: []string{"group"},
			spread: func(s *scrape, emit func(*dto.Histogram, ...string)) {
				for _, x := range s.timed.shown {
					sum := from + latencyCounters - 1
					emit(cumulative(x.counts[from:sum], seconds(x.counts[sum]), func(i int) float64 { return seconds(metrics.LatencyBounds[i]) }), x.group)
				}
			},
		}
	}
	return []family{
		latency("metaq_group_delivery_latency_seconds", "Time from storing a message to delivering it, sampled.", 1),
		latency("metaq_group_ack_latency_seconds", "Time from delivering a message to its acknowledgement or commit, sampled.", 1+latencyCounters),
	}
}

func connectionFamilies() []family {
	listener := func(name, help string, k kind, of func(l *remoting.ListenerStats) int64) family {
		return family{
			heading: aboutConnections, name: name, help: help, kind: k, labels: []string{"listener"},
			each: func(s *scrape, emit func(float64, ...string)) {
				for i := range s.conns.Listeners {
					emit(float64(of(&s.conns.Listeners[i])), s.conns.Listeners[i].Name)
				}
			},
		}
	}
	total := func(name, help string, k kind, of func(c *remoting.Stats) int64) family {
		return family{heading: aboutConnections, name: name, help: help, kind: k, value: func(s *scrape) float64 { return float64(of(&s.conns)) }}
	}
	return []family{
		listener("metaq_connections", "Open connections of all protocols.", gauge, func(l *remoting.ListenerStats) int64 { return l.Open }),
		listener("metaq_connections_accepted_total", "Connections accepted.", counter, func(l *remoting.ListenerStats) int64 { return l.Accepted }),
		listener("metaq_connections_refused_total", "Connections closed at once because there were too many (max-connections).", counter,
			func(l *remoting.ListenerStats) int64 { return l.Refused }),
		{
			heading: aboutConnections, name: "metaq_access_denials_total", kind: counter, shard: true, labels: []string{"cause", "enforced"},
			help: "Requests without credentials, with wrong ones or without the right; not enforced means served, under require-authentication=observe.",
			each: func(s *scrape, emit func(float64, ...string)) {
				for cause := range admission.Causes {
					refused, observed := s.broker.DenialCounts(cause)
					emit(float64(refused), cause.String(), "true")
					emit(float64(observed), cause.String(), "false")
				}
			},
		},
		{
			heading: aboutConnections, name: "metaq_connections_closed_total", kind: counter, labels: []string{"reason"},
			help: "Classic connections that have ended, by reason.",
			each: func(s *scrape, emit func(float64, ...string)) {
				for reason, n := range s.conns.Closed {
					emit(float64(n), reason)
				}
			},
		},
		{
			heading: aboutConnections, name: "metaq_cluster_links", kind: gauge, labels: []string{"transport"},
			help: "Other nodes of the cluster that this one hears, by transport: tls or plain.",
			each: func(s *scrape, emit func(float64, ...string)) {
				encrypted, plain := 0, 0
				if s.opts.Links != nil {
					encrypted, plain = s.opts.Links()
				}
				emit(float64(plain), "plain")
				emit(float64(encrypted), "tls")
			},
		},
		total("metaq_frames_received_total", "Frames received from classic clients.", counter, func(c *remoting.Stats) int64 { return c.FramesIn }),
		total("metaq_frames_sent_total", "Frames sent to classic clients.", counter, func(c *remoting.Stats) int64 { return c.FramesOut }),
		total("metaq_network_received_bytes_total", "Bytes received from classic clients.", counter, func(c *remoting.Stats) int64 { return c.BytesIn }),
		total("metaq_network_sent_bytes_total", "Bytes sent to classic clients.", counter, func(c *remoting.Stats) int64 { return c.BytesOut }),
		total("metaq_passes_total", "Event loop iterations; frames divided by iterations is the average batch size.", counter,
			func(c *remoting.Stats) int64 { return c.Passes }),
		total("metaq_unfinished_frames_bytes", "Buffered bytes of partly received frames.", gauge,
			func(c *remoting.Stats) int64 { return c.Partial }),
		total("metaq_pending_answers_bytes", "Bytes of responses that clients have not read yet.", gauge,
			func(c *remoting.Stats) int64 { return c.Pending }),
	}
}

func processFamilies() []family {
	return []family{
		{
			heading: aboutProcess, name: "metaq_build_info", kind: gauge, labels: []string{"version", "go_version"},
			help: "Always 1; the labels say which program runs.",
			each: func(s *scrape, emit func(float64, ...string)) { emit(1, s.opts.Version, runtime.Version()) },
		},
		{
			heading: aboutProcess, name: "metaq_start_timestamp_seconds", kind: gauge, help: "Start time of the server.",
			value: func(s *scrape) float64 { return seconds(s.opts.Started.UnixMilli()) },
		},
		{
			heading: aboutProcess, name: "metaq_certificate_expiry_timestamp_seconds", kind: gauge,
			help: "When the certificate of tls-cert-file ends; 0 without one.",
			value: func(s *scrape) float64 {
				if s.opts.CertificateExpires == nil {
					return 0
				}
				return float64(max(s.opts.CertificateExpires().Unix(), 0))
			},
		},
		{
			heading: aboutProcess, name: "metaq_ready", kind: gauge, help: "1 while /readyz answers 200, else 0.",
			value: func(s *scrape) float64 {
				if s.opts.Ready() != nil {
					return 0
				}
				return 1
			},
		},
		{
			heading: aboutProcess, name: "metaq_failed_replicas", kind: gauge, help: "Shards whose replica on this node cannot be opened or has failed.",
			value: func(s *scrape) float64 { return float64(len(s.opts.Failures())) },
		},
	}
}
