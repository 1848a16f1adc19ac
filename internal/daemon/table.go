package daemon

import (
	"net/netip"
	"slices"
	"time"
)

// A Setting is one row of Table.
type Setting struct {
	Name       string
	Group      string   // heading in the documentation
	Default    string   // as a user would write it
	Unit       string   // of a bare number, or the values allowed; "" when the help says it all
	Help       string   // one or two sentences
	RocketMQ   []string // keys of broker.conf or namesrv.conf that set it
	Reloadable bool     // a running server takes a new value on SIGHUP

	binding
}

const (
	kib = 1 << 10
	mib = 1 << 20
	gib = 1 << 30
)

// Table lists every setting, in the order of the documentation.
var Table = slices.Concat([]Setting{
	{
		Name: "data", Group: "Data and identity", Default: "./data", RocketMQ: []string{"storePathRootDir"},
		Help:    "Data folder. Only one process can use it at a time.",
		binding: text(func(s *Settings) *string { return &s.Data }),
	}, {
		Name: "ready-file", Group: "Data and identity",
		Help:    "File to write once the server accepts sends. It holds `pid` and each listener's address as JSON, appears atomically and is removed at shutdown.",
		binding: optionalText(func(s *Settings) *string { return &s.ReadyFile }),
	}, {
		Name: "cluster", Group: "Data and identity", Default: "DefaultCluster", RocketMQ: []string{"brokerClusterName", "rocketMQClusterName"},
		Help:    "Cluster name shown to clients and tools.",
		binding: name(func(s *Settings) *string { return &s.Cluster }),
	}, {
		Name: "shard", Group: "Data and identity", Default: "broker-a", RocketMQ: []string{"brokerName"},
		Help:    "Broker name shown to clients and tools.",
		binding: name(func(s *Settings) *string { return &s.Shard }),
	},

	{
		Name: "bind", Group: "Listeners", Default: "127.0.0.1", RocketMQ: []string{"bindAddress"},
		Help:    "IP address to listen on. Any address other than loopback needs `require-authentication` set to `true`, or `allow-anonymous`.",
		binding: address(func(s *Settings) *string { return &s.Bind }),
	}, {
		Name: "allow-anonymous", Group: "Listeners", Default: "false",
		Help:    "Allow binding to an address other than loopback without authentication. Anyone who can reach the ports can then send, consume and, until there are [users](access.md), administer.",
		binding: toggle(func(s *Settings) *bool { return &s.AllowAnonymous }),
	}, {
		Name: "nameserver-port", Group: "Listeners", Default: "9876", Unit: portUnit, RocketMQ: []string{"listenPort (namesrv.conf)"},
		Help:    "Port of the name server.",
		binding: port(func(s *Settings) *int { return &s.NameserverPort }),
	}, {
		Name: "broker-port", Group: "Listeners", Default: "10911", Unit: portUnit, RocketMQ: []string{"listenPort"},
		Help:    "Port of the broker, as published in routes.",
		binding: port(func(s *Settings) *int { return &s.BrokerPort }),
	}, {
		Name: "vip-port", Group: "Listeners", Default: auto, Unit: portUnit,
		Help:    "Port of the \"VIP channel\". `auto` is the broker's port − 2, as clients expect, or any free port if `broker-port` is 0.",
		binding: vipPort(),
	}, {
		Name: "grpc-port", Group: "Listeners", Default: "8081", Unit: portUnit, RocketMQ: []string{"grpcServerPort"},
		Help:    "Port of RocketMQ 5's gRPC clients. All other ports serve them too.",
		binding: port(func(s *Settings) *int { return &s.GRPCPort }),
	}, {
		Name: "http-port", Group: "Listeners", Default: "8080", Unit: portUnit,
		Help:    "Port for HTTP: the API, the console, `/metrics`, `/healthz`, `/readyz`.",
		binding: port(func(s *Settings) *int { return &s.HTTPPort }),
	},
	dedicatedPort(ListenerKafka, "Port of [Kafka's clients](../guides/kafka.md), usually 9092. Set it on all nodes of a cluster."),
	dedicatedPort(ListenerAMQP, "Port of [RabbitMQ's clients](amqp.md), usually 5672."),
	dedicatedPort(ListenerSTOMP, "Port of [STOMP](stomp.md), also over WebSocket, usually 61613."),
	{
		Name: "advertise", Group: "Listeners", Unit: "`listener=host[:port],…` or `host`", RocketMQ: []string{"brokerIP1"},
		Help: "Broker address to give to clients and to put into offset IDs, for NAT and port mapping. By default a client gets the address it connected to. " +
			"gRPC clients follow only a rule for `grpc`; Kafka's follow one for `kafka` or for all listeners. Rules for nameserver, vip, http, amqp and stomp are accepted but have no effect.",
		binding: advertise(func(s *Settings) *Advertise { return &s.Advertise }),
	}, {
		Name: "external-ports", Group: "Listeners", Unit: "`listener=port,…`",
		Help: "Second ports for [clients outside a container or behind a balancer](../operations/running.md#clients-on-both-sides), for example `nameserver=19876,kafka=19092`. " +
			"Only clients that connect there are told `advertise`; all others get the nodes' own addresses.",
		binding: bind("rules", func(s *Settings) *ExternalPorts { return &s.ExternalPorts }, parseExternalPorts, ExternalPorts.String),
	}, {
		Name: "classic-admin-from", Group: "Listeners", Unit: "addresses or networks", Reloadable: true,
		Help:    "Who may administer by the classic protocol or Kafka's without a login once there are [users](access.md), besides loopback, unless authentication is required; for example `10.0.0.7,10.1.0.0/16`.",
		binding: networks(func(s *Settings) *[]netip.Prefix { return &s.ClassicAdminFrom }),
	}, {
		Name: "trusted-proxies", Group: "Listeners", Unit: "addresses or networks",
		Help:    "The [load balancers](../operations/balancers.md) that may name their clients, by the PROXY protocol or by `X-Forwarded-For`; for example `10.0.0.7,10.1.0.0/16`.",
		binding: networks(func(s *Settings) *[]netip.Prefix { return &s.TrustedProxies }),
	}, {
		Name: "nameservers", Group: "Listeners", Unit: "`host:port;…`", RocketMQ: []string{"namesrvAddr"},
		Help:    "External name servers to register with, Apache's or MetaQ's.",
		binding: addresses(func(s *Settings) *[]string { return &s.Nameservers }),
	},
}, clusterSettings, []Setting{
	{
		Name: "durability", Group: "Log", Default: "sync", Unit: "`sync` or `async`", RocketMQ: []string{"flushDiskType"},
		Help:    "When a send is acknowledged. `sync`: once the message is on disk. `async`: once it is in the page cache.",
		binding: choice(func(s *Settings) *Durability { return &s.Durability }, DurabilitySync, DurabilityAsync),
	}, {
		Name: "sync-interval", Group: "Log", Default: "200ms", RocketMQ: []string{"flushIntervalCommitLog"},
		Help:    "Interval between disk syncs with `async` durability.",
		binding: duration(func(s *Settings) *time.Duration { return &s.SyncInterval }, time.Millisecond, time.Minute),
	}, {
		Name: "segment-bytes", Group: "Log", Default: "1GiB", Unit: "bytes", RocketMQ: []string{"mappedFileSizeCommitLog"},
		Help:    "Size of a log segment file. Retention deletes whole segments. An existing log keeps its segment size.",
		binding: size(func(s *Settings) *int64 { return &s.SegmentBytes }, mib, 4*gib),
	}, {
		Name: "ring-bytes", Group: "Log", Default: "64MiB", Unit: "bytes",
		Help: "Buffer for the newest part of the log, rounded up to a power of two. It must hold eight of the largest messages: " +
			"it grows to fit an explicit `max-message-bytes`, and otherwise lowers that limit. Below `16MiB`, set both.",
		binding: size(func(s *Settings) *int64 { return &s.RingBytes }, mib, 16*gib),
	}, {
		Name: "packed-records", Group: "Log", Default: "auto", Unit: "`auto`, `on` or `off`", Reloadable: true,
		Help: "Whether small messages that are written together are [packed](../formats/entries.md#packed-records). That needs data format 15. " +
			"`on` raises the format once all nodes read it. `auto` packs if the data have that format, as those of a new server or cluster do. " +
			"With `auto`, a server without a cluster packs only batches, because RocketMQ's consumers read unpacked messages faster.",
		binding: choice(func(s *Settings) *Switch { return &s.PackedRecords }, SwitchAuto, SwitchOn, SwitchOff),
	}, {
		Name: "checkpoint-bytes", Group: "Log", Default: "64MiB", Unit: "bytes",
		Help:    "Log growth that triggers a checkpoint. Bounds the recovery time after a crash.",
		binding: size(func(s *Settings) *int64 { return &s.CheckpointBytes }, mib, 64*gib),
	}, {
		Name: "checkpoint-interval", Group: "Log", Default: "1m",
		Help:    "Longest time between checkpoints while the log grows.",
		binding: duration(func(s *Settings) *time.Duration { return &s.CheckpointInterval }, time.Second, 24*time.Hour),
	}, {
		Name: "check-bytes-per-second", Group: "Log", Default: "8MiB", Unit: "bytes, 0 = never",
		Help:    "Read rate of the background scrub that verifies the log's checksums.",
		binding: size(func(s *Settings) *int64 { return &s.CheckBytesPerSecond }, 0, 1<<40),
	},

	{
		Name: "retention-time", Group: "Retention", Default: "72h", Reloadable: true, RocketMQ: []string{"fileReservedTime"},
		Help:    "Age at which messages that [nobody awaits](topics.md#retention) are deleted, unless their topic has its own retention.",
		binding: duration(func(s *Settings) *time.Duration { return &s.RetentionTime }, time.Minute, 20*365*24*time.Hour),
	}, {
		Name: "retention-unconsumed", Group: "Retention", Default: "keep", Unit: "`keep` or `delete`", Reloadable: true,
		Help:    "With `delete`, `retention-time`, `retention-bytes` and `disk-max-use` also delete awaited messages, except in topics with `retention.unconsumed=keep`.",
		binding: choice(func(s *Settings) *Unconsumed { return &s.RetentionUnconsumed }, KeepUnconsumed, DeleteUnconsumed),
	}, {
		Name: "group-absence-time", Group: "Retention", Default: "168h", Reloadable: true,
		Help:    "Running time for which retention leaves messages for a group without members or commits.",
		binding: duration(func(s *Settings) *time.Duration { return &s.GroupAbsenceTime }, time.Second, 20*365*24*time.Hour),
	}, {
		Name: "expire-on-time", Group: "Retention", Default: "auto", Unit: "`auto`, `on` or `off`", Reloadable: true,
		Help: "Whether messages expire at `retention-time` also while their segment has newer ones, as on a quiet server. " +
			"`auto` is on if the server or cluster was founded by a release that reads data format 19.",
		binding: choice(func(s *Settings) *Switch { return &s.ExpireOnTime }, SwitchAuto, SwitchOn, SwitchOff),
	}, {
		Name: "kafka-offsets-retention", Group: "Retention", Default: "auto", Unit: "`auto`, `off` or a duration", Reloadable: true,
		Help: "Time without members and commits after which a group that only Kafka's clients have used [expires](kafka.md#expiry-of-groups) " +
			"with its offsets. `auto` is seven days if the server or cluster was founded by a release that reads data format 19, " +
			"and otherwise `off`.",
		binding: optionalDuration(func(s *Settings) *time.Duration { return &s.KafkaOffsetsRetention }),
	}, {
		Name: "retention-bytes", Group: "Retention", Default: "0", Unit: "bytes, 0 = no limit", Reloadable: true,
		Help:    "Size of a shard's log on the disk above which the oldest messages that nobody awaits are deleted.",
		binding: size(func(s *Settings) *int64 { return &s.RetentionBytes }, 0, 1<<60),
	}, {
		Name: "compress-after", Group: "Retention", Default: "auto", Unit: "`auto`, `off` or a duration", Reloadable: true,
		Help: "Age at which a log segment is [compressed](archive.md#compressed-segments). That needs data format 17. A duration raises the format once all nodes " +
			"read it. `auto` is one hour if the data have that format, as those of a new server or cluster do.",
		binding: optionalDuration(func(s *Settings) *time.Duration { return &s.CompressAfter }),
	}, {
		Name: "retained-max-use", Group: "Retention", Default: "50", Unit: "percent", Reloadable: true,
		Help: "Share of the disk for the topics that are kept [longer than the log](topics.md#longer-than-the-log) without an archive, and for unconsumed messages that topics keep. " +
			"Above it, sends to those topics are refused, unless they keep only a few unconsumed messages.",
		binding: integer(func(s *Settings) *int { return &s.RetainedMaxUse }, 1, 100),
	}, {
		Name: Archive, Group: "Retention", Reloadable: true,
		Help: "Where topics keep messages [longer than the log](archive.md), in place of the disks: `s3://BUCKET/PREFIX`, `https://HOST/BUCKET/PREFIX`, " +
			"or the absolute path of a folder that all nodes share.",
		binding: archiveAddress(),
	}, {
		Name: "archive-grace", Group: "Retention", Default: "168h", Reloadable: true,
		Help:    "Time for which the objects of deleted topics, expired objects and orphans stay in the archive. An older backup may lack archived messages.",
		binding: duration(func(s *Settings) *time.Duration { return &s.ArchiveGrace }, time.Second, 20*365*24*time.Hour),
	}, {
		Name: "archive-cache-bytes", Group: "Retention", Default: "128MiB", Unit: "bytes", Reloadable: true,
		Help:    "Memory for what a node has read from the archive. Each queue that is replayed needs about 3 MiB.",
		binding: size(func(s *Settings) *int64 { return &s.ArchiveCacheBytes }, 8*mib, 1<<40),
	}, {
		Name: "compaction-lag", Group: "Retention", Default: "15m", Reloadable: true, RocketMQ: []string{"compactionScheduleInternal"},
		Help:    "Minimum age of a message before compaction may remove it, in topics with `cleanup.policy=COMPACTION` and without `compaction.lag`.",
		binding: duration(func(s *Settings) *time.Duration { return &s.CompactionLag }, time.Second, 365*24*time.Hour),
	}, {
		Name: "disk-max-use", Group: "Retention", Default: "85", Unit: "percent, 100 = never", Reloadable: true,
		RocketMQ: []string{"diskSpaceCleanForciblyRatio", "cleanFileForciblyEnable"},
		Help:     "Disk usage, as `df` reports it, above which messages that nobody awaits are deleted early, and [topics that fill the disk](topics.md#a-short-disk) are refused.",
		binding:  integer(func(s *Settings) *int { return &s.DiskMaxUse }, 10, 100),
	}, {
		Name: "disk-stop-use", Group: "Retention", Default: "90", Unit: "percent", Reloadable: true,
		RocketMQ: []string{"diskSpaceWarningLevelRatio"},
		Help:     "Disk usage above which sends are rejected. Reads continue, and sends resume automatically.",
		binding:  integer(func(s *Settings) *int { return &s.DiskStopUse }, 10, 100),
	},

	{
		Name: "auto-create-topics", Group: "Topics, groups, messages", Default: "true", Reloadable: true,
		RocketMQ: []string{"autoCreateTopicEnable"},
		Help:     "Create an unknown topic on the first send, using the topic `TBW102` as a template.",
		binding:  toggle(func(s *Settings) *bool { return &s.AutoCreateTopics }),
	}, {
		Name: "auto-create-groups", Group: "Topics, groups, messages", Default: "true", Reloadable: true,
		RocketMQ: []string{"autoCreateSubscriptionGroup"},
		Help:     "Create an unknown consumer group on first use.",
		binding:  toggle(func(s *Settings) *bool { return &s.AutoCreateGroups }),
	}, {
		Name: "new-group-start-bytes", Group: "Topics, groups, messages", Default: "4GiB", Unit: "bytes, 0 = never",
		Help: "As in RocketMQ, a new group starts at offset 0 of a queue whose first message is within this distance of the end of the log. " +
			"This overrides the client's start position, such as CONSUME_FROM_LAST_OFFSET.",
		binding: size(func(s *Settings) *int64 { return &s.NewGroupStartBytes }, 0, 1<<60),
	}, {
		Name: "default-topic-queues", Group: "Topics, groups, messages", Default: "8", RocketMQ: []string{"defaultTopicQueueNums"},
		Help:    "Queues of a topic that an administrator creates without a count, and the maximum for an automatically created one (the queue count of `TBW102`).",
		binding: integer(func(s *Settings) *int { return &s.DefaultTopicQueues }, 1, 65536),
	}, {
		Name: "max-message-bytes", Group: "Topics, groups, messages", Default: "4MiB", Unit: "bytes", Reloadable: true,
		RocketMQ: []string{"maxMessageSize"},
		Help:     "Largest body of a message, and of a batch.",
		binding:  intSize(func(s *Settings) *int { return &s.MaxMessageBytes }, kib, 15*mib),
	}, {
		Name: "message-delay-levels", Group: "Topics, groups, messages",
		Default: "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h", Unit: "numbers with s, m, h or d",
		Reloadable: true, RocketMQ: []string{"messageDelayLevel"},
		Help:    "Delays of levels 1, 2, 3 and so on. Retries start at level 3. A change applies to messages sent afterwards.",
		binding: delayLevels(func(s *Settings) *DelayLevels { return &s.DelayLevels }),
	}, {
		Name: "max-delay", Group: "Topics, groups, messages", Default: "960h", Reloadable: true, RocketMQ: []string{"timerMaxDelaySec"},
		Help:    "Maximum delay of a message. The default is 40 days.",
		binding: duration(func(s *Settings) *time.Duration { return &s.MaxDelay }, time.Second, 100*365*24*time.Hour),
	}, {
		Name: "broker-permission", Group: "Topics, groups, messages", Default: "6", Unit: "4 = read, 2 = write, 6 = both, 0 = none",
		Reloadable: true, RocketMQ: []string{"brokerPermission"},
		Help:    "What clients may do. 4 drains the broker: routes send producers to other brokers.",
		binding: permission(func(s *Settings) *int { return &s.BrokerPermission }),
	}, {
		Name: "store-replies", Group: "Topics, groups, messages", Default: "true", Reloadable: true,
		RocketMQ: []string{"storeReplyMessageEnable"},
		Help:     "Also store request/reply replies in the topic `<cluster>_REPLY_TOPIC`.",
		binding:  toggle(func(s *Settings) *bool { return &s.StoreReplies }),
	}, {
		Name: "check-message-types", Group: "Topics, groups, messages", Default: "false", Reloadable: true,
		Help:    "Reject messages whose type differs from their topic's `message.type` attribute, as RocketMQ's proxy does.",
		binding: toggle(func(s *Settings) *bool { return &s.CheckMessageTypes }),
	}, {
		Name: "mixed-message-types", Group: "Topics, groups, messages", Default: "false", Reloadable: true, RocketMQ: []string{"enableMixedMessageType"},
		Help:    "Allow the topic attribute `message.type=MIXED`.",
		binding: toggle(func(s *Settings) *bool { return &s.MixedMessageTypes }),
	}, {
		Name: "pop-retry-percent", Group: "Topics, groups, messages", Default: "20", Reloadable: true, RocketMQ: []string{"popFromRetryProbability"},
		Help:    "Percentage of pops that take retries before new messages.",
		binding: integer(func(s *Settings) *int { return &s.PopRetryPercent }, 0, 100),
	}, {
		Name: "priority-retry-percent", Group: "Topics, groups, messages", Default: "0", Reloadable: true, RocketMQ: []string{"popFromRetryProbabilityForPriority"},
		Help:    "Percentage of pops by priority that take retries before new messages.",
		binding: integer(func(s *Settings) *int { return &s.PriorityRetryPercent }, 0, 100),
	}, {
		Name: "priority-ascending", Group: "Topics, groups, messages", Default: "true", Reloadable: true, RocketMQ: []string{"priorityOrderAsc"},
		Help:    "Pop the highest priority first. If off, priority 0 comes first.",
		binding: toggle(func(s *Settings) *bool { return &s.PriorityAscending }),
	}, {
		Name: "separate-retry-queues", Group: "Topics, groups, messages", Default: "false", Reloadable: true, RocketMQ: []string{"useSeparateRetryQueue"},
		Help:    "Retry popped messages in one queue per original queue, so that retries are ordered by priority too.",
		binding: toggle(func(s *Settings) *bool { return &s.SeparateRetryQueues }),
	}, {
		Name: "trace-on", Group: "Topics, groups, messages", Default: "true", Reloadable: true, RocketMQ: []string{"traceOn"},
		Help:    "Allow clients to publish message traces.",
		binding: toggle(func(s *Settings) *bool { return &s.TraceOn }),
	}, {
		Name: "server-side-reset", Group: "Topics, groups, messages", Default: "true", Reloadable: true,
		RocketMQ: []string{"useServerSideResetOffset"},
		Help:     "Apply offset resets on the server. If false, the server asks the group's members to reset, so they must be connected.",
		binding:  toggle(func(s *Settings) *bool { return &s.ServerSideReset }),
	},

	{
		Name: "transaction-timeout", Group: "Transactions", Default: "6s", Reloadable: true, RocketMQ: []string{"transactionTimeOut"},
		Help:    "Age at which an open transaction is first checked, unless the message sets its own.",
		binding: duration(func(s *Settings) *time.Duration { return &s.TransactionTimeout }, 0, 24*time.Hour),
	}, {
		Name: "transaction-check-interval", Group: "Transactions", Default: "30s", Reloadable: true, RocketMQ: []string{"transactionCheckInterval"},
		Help:    "Time between checks of an open transaction.",
		binding: duration(func(s *Settings) *time.Duration { return &s.TransactionCheckInterval }, 100*time.Millisecond, 24*time.Hour),
	}, {
		Name: "transaction-check-max", Group: "Transactions", Default: "15", Reloadable: true, RocketMQ: []string{"transactionCheckMax"},
		Help:    "Checks of the original producer after which a transaction is abandoned to `TRANS_CHECK_MAX_TIME_TOPIC`.",
		binding: integer(func(s *Settings) *int { return &s.TransactionCheckMax }, 1, 1000),
	}, {
		Name: "reject-transactions", Group: "Transactions", Default: "false", Reloadable: true, RocketMQ: []string{"rejectTransactionMessage"},
		Help:    "Reject new half messages. Open transactions can still be decided.",
		binding: toggle(func(s *Settings) *bool { return &s.RejectTransactions }),
	},

	{
		Name: "max-connections", Group: "Limits", Default: "50000", Reloadable: true,
		Help:    "Maximum connections over all ports. Further connections are closed immediately.",
		binding: integer(func(s *Settings) *int { return &s.MaxConnections }, 1, 10_000_000),
	}, {
		Name: "idle-timeout", Group: "Limits", Default: "2m", RocketMQ: []string{"serverChannelMaxIdleTimeSeconds"},
		Help:    "Idle time after which a connection is closed. Those of HTTP get at least 2 minutes, and those of gRPC and Kafka at least 10.",
		binding: duration(func(s *Settings) *time.Duration { return &s.IdleTimeout }, time.Second, 24*time.Hour),
	}, {
		Name: "client-expiry", Group: "Limits", Default: "2m", Reloadable: true, RocketMQ: []string{"channelExpiredTimeout"},
		Help:    "Time without a heartbeat after which a client is removed from its groups, even if it is still connected. It is checked every 10 s.",
		binding: duration(func(s *Settings) *time.Duration { return &s.ClientExpiry }, 10*time.Second, 24*time.Hour),
	}, {
		Name: "kafka-session-timeout", Group: "Limits", Default: "45s",
		Help:    "Time without a heartbeat after which a Kafka consumer with `group.protocol=consumer` loses its partitions.",
		binding: duration(func(s *Settings) *time.Duration { return &s.KafkaSessionTimeout }, time.Second, 30*time.Minute),
	}, {
		Name: "kafka-max-transaction-timeout", Group: "Limits", Default: "1h", Reloadable: true,
		Help:    "Maximum `transaction.timeout.ms` of a Kafka producer. An open transaction holds up the consumers of its queues for that long at most.",
		binding: duration(func(s *Settings) *time.Duration { return &s.KafkaMaxTransactionTimeout }, time.Second, 7*24*time.Hour),
	}, {
		Name: "consumer-timeout", Group: "Limits", Default: "30m", Reloadable: true,
		Help:    "How long a consumer of AMQP or STOMP may leave a message unacknowledged, unless its queue has `x-consumer-timeout`.",
		binding: duration(func(s *Settings) *time.Duration { return &s.ConsumerTimeout }, time.Second, 366*24*time.Hour),
	}, {
		Name: "max-transactional-ids", Group: "Limits", Default: "100000", Reloadable: true,
		Help:    "Maximum transactional IDs of Kafka's producers. At the limit, an ID expires after an hour without use, and otherwise after seven days.",
		binding: integer(func(s *Settings) *int { return &s.MaxTransactionalIDs }, 1, 10_000_000),
	}, {
		Name: "lock-lease", Group: "Limits", Default: "1m", Reloadable: true,
		Help:    "Time without renewal after which an ordered consumer loses its queue lock. Clients renew every 20 s, and stop consuming after 30 s without a renewal.",
		binding: duration(func(s *Settings) *time.Duration { return &s.LockLease }, 100*time.Millisecond, 24*time.Hour),
	}, {
		Name: "max-waiters", Group: "Limits", Default: "262144", Reloadable: true,
		Help:    "Maximum long-polling pulls and pops. Further ones are answered immediately.",
		binding: integer(func(s *Settings) *int { return &s.MaxWaiters }, 1, 100_000_000),
	}, {
		Name: "max-replies", Group: "Limits", Default: "10000", Reloadable: true, RocketMQ: []string{"replyThreadPoolQueueCapacity"},
		Help:    "Maximum replies and admin requests in flight to clients. Further ones are rejected as busy.",
		binding: integer(func(s *Settings) *int { return &s.MaxReplies }, 1, 1_000_000),
	}, {
		Name: "max-pull-bytes", Group: "Limits", Default: "1MiB", Unit: "bytes", Reloadable: true,
		RocketMQ: []string{"maxTransferBytesOnMessageInMemory"},
		Help:     "Maximum size of a pull response. The first message is returned whatever its size.",
		binding:  intSize(func(s *Settings) *int { return &s.MaxPullBytes }, kib, 15*mib),
	}, {
		Name: "max-pull-messages", Group: "Limits", Default: "1024", Reloadable: true,
		RocketMQ: []string{"maxTransferCountOnMessageInMemory"},
		Help:     "Maximum messages in a pull response.",
		binding:  integer(func(s *Settings) *int { return &s.MaxPullMessages }, 1, 1<<20),
	}, {
		Name: "max-answer-bytes", Group: "Limits", Default: "64MiB", Unit: "bytes",
		Help:    "Memory for responses that clients have not read yet, over all connections. Above it, long polls are answered one at a time.",
		binding: size(func(s *Settings) *int64 { return &s.MaxAnswerBytes }, mib, 1<<40),
	}, {
		Name: "request-memory-bytes", Group: "Limits", Default: auto, Unit: "bytes, 0 = no limit", Reloadable: true,
		Help:    "Memory of a node for large requests and their answers; further ones wait. `auto` is a third of Go's memory limit, or 1GiB without one.",
		binding: sizeOrAuto(func(s *Settings) *int64 { return &s.RequestMemoryBytes }, 1<<40),
	}, {
		Name: "max-popped", Group: "Limits", Default: "100000", Reloadable: true, RocketMQ: []string{"popInflightMessageThreshold"},
		Help:    "Maximum unacknowledged popped messages per group and queue, with those that a FIFO group has read ahead.",
		binding: integer(func(s *Settings) *int { return &s.MaxPopped }, 1, 10_000_000),
	}, {
		Name: "max-dedup-messages", Group: "Limits", Default: "16777216", Reloadable: true,
		Help:    "Maximum sum of `dedup.window.count` over all topics with deduplication. Checked when a topic is changed.",
		binding: integer(func(s *Settings) *int { return &s.MaxDedupMessages }, 0, 1<<28),
	}, {
		Name: "max-light-queues", Group: "Limits", Default: "100000", Reloadable: true, RocketMQ: []string{"maxLmqConsumeQueueNum"},
		Help:    "Maximum light queues (`%LMQ%…`). Messages for further ones are rejected.",
		binding: integer(func(s *Settings) *int { return &s.MaxLightQueues }, 0, 100_000_000),
	}, {
		Name: "max-topics", Group: "Limits", Default: "30000", Reloadable: true,
		Help:    "Maximum topics. At the limit, new topics are rejected, and so are new groups, which need a retry topic.",
		binding: integer(func(s *Settings) *int { return &s.MaxTopics }, 1, 100_000_000),
	}, {
		Name: "max-groups", Group: "Limits", Default: "20000", Reloadable: true,
		Help:    "Maximum consumer groups. At the limit, new groups are rejected.",
		binding: integer(func(s *Settings) *int { return &s.MaxGroups }, 1, 100_000_000),
	}, {
		Name: "max-subscriptions", Group: "Limits", Default: "200000", Reloadable: true,
		Help:    "Maximum pairs of consumer group and topic with offsets. At the limit, commits and pops of new pairs are rejected.",
		binding: integer(func(s *Settings) *int { return &s.MaxSubscriptions }, 1, 100_000_000),
	}, {
		Name: "max-timers", Group: "Limits", Default: "100000000", Reloadable: true,
		Help:    "Maximum pending delayed messages. Further ones are rejected as busy; retries are exempt.",
		binding: integer(func(s *Settings) *int { return &s.MaxTimers }, 0, 1<<40),
	}, {
		Name: "max-transactions", Group: "Limits", Default: "1000000", Reloadable: true,
		Help:    "Maximum open transactions. Further half messages are rejected as busy.",
		binding: integer(func(s *Settings) *int { return &s.MaxTransactions }, 0, 100_000_000),
	}, {
		Name: "max-prepared-bytes", Group: "Limits", Default: "64MiB", Reloadable: true,
		Help:    "Memory for the prepared XA branches of a shard, each of which counts 4 KiB more than its messages. Further ones are rolled back.",
		binding: size(func(s *Settings) *int64 { return &s.MaxPreparedBytes }, 0, 192<<20),
	}, {
		Name: "cold-read-bytes-per-second", Group: "Limits", Default: auto, Unit: "bytes, 0 = no limit", Reloadable: true,
		Help:    "Rate limit on a node's reads that miss the page cache, shared fairly among groups. `auto` limits them only while sends are slow.",
		binding: sizeOrAuto(func(s *Settings) *int64 { return &s.ColdReadBytesPerSecond }, 1<<40),
	}, {
		Name: "cold-cache-bytes", Group: "Limits", Default: auto, Unit: "bytes, 0 = no limit", Reloadable: true,
		Help:    "Page cache for what old readers have read, and as much again for messages of 256 KiB or more. `auto` is an eighth of the memory.",
		binding: sizeOrAuto(func(s *Settings) *int64 { return &s.ColdCacheBytes }, 1<<40),
	}, {
		Name: "max-held-bytes", Group: "Limits", Default: "64MiB", Unit: "bytes", Reloadable: true,
		Help:    "Memory of a node for sends that wait for a rate limit. Further sends over their limit are refused.",
		binding: size(func(s *Settings) *int64 { return &s.MaxHeldBytes }, mib, 1<<40),
	}, {
		Name: "degradation-step", Group: "Limits", Default: auto, Unit: "auto, or 0 to 4", Reloadable: true,
		Help:    "Pins the step of degradation; 0 turns degradation off. With `auto`, each node follows how long its sends wait.",
		binding: integerOrAuto(func(s *Settings) *int { return &s.DegradationStep }, 4),
	}, {
		Name: "degradation-wait", Group: "Limits", Default: "50ms", Reloadable: true,
		Help:    "Mean time that sends wait for their commit above which a node degrades.",
		binding: duration(func(s *Settings) *time.Duration { return &s.DegradationWait }, time.Millisecond, time.Minute),
	}, {
		Name: "degradation-wait-high", Group: "Limits", Default: "2ms", Reloadable: true,
		Help:    "The same for sends to topics of high importance. A wait that degradation does not shorten, as of a slow disk, is allowed twice.",
		binding: duration(func(s *Settings) *time.Duration { return &s.DegradationWaitHigh }, 100*time.Microsecond, time.Minute),
	},

	{
		Name: "log-level", Group: "Operation", Default: "info", Unit: "`debug`, `info`, `warn` or `error`", Reloadable: true,
		Help:    "Minimum level of log lines.",
		binding: level(),
	}, {
		Name: "metrics-max-lags", Group: "Operation", Default: "1000", Reloadable: true,
		Help:    "Maximum group and topic pairs in the lag metrics. The pairs with the largest lag are reported.",
		binding: integer(func(s *Settings) *int { return &s.MetricsMaxLags }, 0, 1_000_000),
	}, {
		Name: "http-hosts", Group: "Operation", Reloadable: true,
		Help:    "Names under which the HTTP API and the console answer while there are no users, separated by commas; `*` allows any. IP addresses, localhost and the server's own names always work. Web pages from these hosts may use [STOMP](stomp.md#websocket).",
		binding: optionalText(func(s *Settings) *string { return &s.HTTPHosts }),
	}, {
		Name: "max-audit-events", Group: "Operation", Default: "20000", Reloadable: true,
		Help:    "How many reads, and routine events, each shard's [audit trail](access.md#audit-trail) keeps.",
		binding: integer(func(s *Settings) *int { return &s.MaxAuditEvents }, 100, 1_000_000),
	}, {
		Name: "audit-time", Group: "Operation", Default: "8760h", Reloadable: true,
		Help:    "How long the audit trail keeps events.",
		binding: duration(func(s *Settings) *time.Duration { return &s.AuditTime }, time.Hour, 100*365*24*time.Hour),
	}, {
		Name: "audit-file", Group: "Operation",
		Help:    "File that gets this node's audit events too.",
		binding: optionalText(func(s *Settings) *string { return &s.AuditFile }),
	}, {
		Name: "audit-topic", Group: "Operation",
		Help:    "Topic that gets the audit events too.",
		binding: optionalText(func(s *Settings) *string { return &s.AuditTopic }),
	}, {
		Name: "profiling", Group: "Operation", Default: "false", Reloadable: true,
		Help:    "Serve Go profiles at `/debug/pprof` to local clients. Profiles can reveal memory contents.",
		binding: toggle(func(s *Settings) *bool { return &s.Profiling }),
	},
}, slices.Concat(accessSettings, signOnSettings, tlsSettings, registrationSettings, monitoring))

// byName finds rows of Table.
var byName = indexTable()

func indexTable() map[string]*Setting {
	m := make(map[string]*Setting, len(Table))
	for i := range Table {
		m[Table[i].Name] = &Table[i]
	}
	return m
}

// Lookup returns the row of a setting.
func Lookup(name string) (Setting, bool) {
	if s, ok := byName[name]; ok {
		return *s, true
	}
	return Setting{}, false
}

// Value returns a setting of s as a user would write it.
func (t Setting) Value(s Settings) string { return t.get(&s) }

// Kind names the kind of a setting's values: "text", "bytes", "duration" and so on.
func (t Setting) Kind() string { return t.kind }

// Defaults returns the settings of a server that nobody configured.
func Defaults() Settings {
	var s Settings
	for _, t := range Table {
		if err := t.set(&s, t.Default); err != nil {
			panic("default of " + t.Name + ": " + err.Error()) // a mistake in Table, found by every test
		}
	}
	s.derive()
	return s
}
