package kafkaconfig

import "math"

// The settings that MetaQ acts on.
const (
	CleanupPolicy   = "cleanup.policy"
	RetentionMillis = "retention.ms"
	RetentionBytes  = "retention.bytes"
	MinLag          = "min.compaction.lag.ms"
	MaxLag          = "max.compaction.lag.ms"
	DeleteRetention = "delete.retention.ms"
	MaxMessageBytes = "max.message.bytes"
	MaxDecompressed = "max.decompressed.message.bytes"
	TimestampType   = "message.timestamp.type"
	TimestampBefore = "message.timestamp.before.max.ms"
	TimestampAfter  = "message.timestamp.after.max.ms"
	MinInSync       = "min.insync.replicas"
	FlushMessages   = "flush.messages"
	FlushMillis     = "flush.ms"
	RemoteStorage   = "remote.storage.enable"
)

// Unlimited is the value of a setting of type Long that sets no limit.
const Unlimited = "9223372036854775807"

// Settings has all settings, sorted by name. It must not be changed.
var Settings = []Setting{
	{Name: CleanupPolicy, Type: List, Default: "delete", Broker: "log.cleanup.policy", words: []string{"compact", "delete"}},
	{Name: "compression.gzip.level", Type: Int, Default: "-1", Broker: "compression.gzip.level", min: 1, max: 9},
	{Name: "compression.lz4.level", Type: Int, Default: "9", Broker: "compression.lz4.level", min: 1, max: 17},
	{Name: "compression.type", Type: String, Default: "producer", Broker: "compression.type",
		words: []string{"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"}},
	{Name: "compression.zstd.level", Type: Int, Default: "3", Broker: "compression.zstd.level", min: -131072, max: 22},
	{Name: DeleteRetention, Type: Long, Default: "86400000", Broker: "log.cleaner.delete.retention.ms"},
	{Name: "errors.deadletterqueue.group.enable", Type: Boolean, Default: "false"},
	{Name: "file.delete.delay.ms", Type: Long, Default: "60000", Broker: "log.segment.delete.delay.ms"},
	{Name: FlushMessages, Type: Long, Default: Unlimited, Broker: "log.flush.interval.messages", min: 1},
	{Name: FlushMillis, Type: Long, Default: Unlimited},
	{Name: "follower.replication.throttled.replicas", Type: List},
	{Name: "index.interval.bytes", Type: Int, Default: "4096", Broker: "log.index.interval.bytes"},
	{Name: "internal.segment.bytes", Type: Int, Hidden: true, min: math.MinInt32},
	{Name: "leader.replication.throttled.replicas", Type: List},
	{Name: "local.retention.bytes", Type: Long, Default: "-2", Broker: "log.local.retention.bytes", min: -2},
	{Name: "local.retention.ms", Type: Long, Default: "-2", Broker: "log.local.retention.ms", min: -2},
	{Name: MaxLag, Type: Long, Default: Unlimited, Broker: "log.cleaner.max.compaction.lag.ms", min: 1},
	{Name: MaxDecompressed, Type: Int, Default: "2147483639", Broker: MaxDecompressed, min: 1, max: 2147483639},
	{Name: MaxMessageBytes, Type: Int, Default: "1048588", Broker: "message.max.bytes"},
	{Name: "message.downconversion.enable", Type: Boolean, Hidden: true}, // of Kafka 3
	{Name: "message.format.version", Type: String, Hidden: true},         // of Kafka 3
	{Name: TimestampAfter, Type: Long, Default: "3600000", Broker: "log.message.timestamp.after.max.ms"},
	{Name: TimestampBefore, Type: Long, Default: Unlimited, Broker: "log.message.timestamp.before.max.ms"},
	{Name: TimestampType, Type: String, Default: "CreateTime", Broker: "log.message.timestamp.type",
		words: []string{"CreateTime", "LogAppendTime"}},
	{Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", Broker: "log.cleaner.min.cleanable.ratio"},
	{Name: MinLag, Type: Long, Default: "0", Broker: "log.cleaner.min.compaction.lag.ms"},
	{Name: MinInSync, Type: Int, Default: "1", Broker: MinInSync, min: 1},
	{Name: "preallocate", Type: Boolean, Default: "false", Broker: "log.preallocate"},
	{Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", Broker: "log.remote.copy.lag.bytes", min: -1},
	{Name: "remote.copy.lag.ms", Type: Long, Default: "0", Broker: "log.remote.copy.lag.ms", min: -1},
	{Name: "remote.log.copy.disable", Type: Boolean, Default: "false"},
	{Name: "remote.log.delete.on.disable", Type: Boolean, Default: "false"},
	{Name: RemoteStorage, Type: Boolean, Default: "false"},
	{Name: RetentionBytes, Type: Long, Default: "-1", Broker: "log.retention.bytes", min: math.MinInt64},
	{Name: RetentionMillis, Type: Long, Default: "604800000", min: -1},
	{Name: "segment.bytes", Type: Int, Default: "1073741824", Broker: "log.segment.bytes", min: 1}, // Kafka 3 allows less than 1 MiB
	{Name: "segment.index.bytes", Type: Int, Default: "10485760", Broker: "log.index.size.max.bytes", min: 4},
	{Name: "segment.jitter.ms", Type: Long, Default: "0"},
	{Name: "segment.ms", Type: Long, Default: "604800000", min: 1},
	{Name: "unclean.leader.election.enable", Type: Boolean, Default: "false", Broker: "unclean.leader.election.enable"},
}
