package daemon

import "slices"

// Ways to get the effect of several keys.
const (
	insteadMount = "all files are in the data folder: to use another disk, set data (storePathRootDir) to a folder on it, and move the files " +
		"while the server is stopped; several disks need one volume (LVM or RAID)"
	insteadDiskShare = "to bound the data, set retention-bytes or disk-max-use"
	insteadSize      = "to bound the size of messages, set max-message-bytes, or limit.size of a topic"
)

// dataKeys are ignored although they move or bound data in RocketMQ. A user who sets one expects an effect on disks or messages, and gets a
// warning. RocketMQ writes its defaults into files, so default values get only a remark.
var dataKeys = slices.Concat(
	warnUnless(isEmpty, insteadMount, "storePathCommitLog", "storePathDLedgerCommitLog", "storePathConsumeQueue", "storePathIndex", "storeCheckpoint",
		"abortFile", "storePathEpochFile", "storePathBrokerIdentity", "authConfigPath"),
	warnUnless(isFalse, insteadMount, "useSeparateStorePathForRocksdbCQ"),
	warnUnless(isEmpty, "Apache's data files are not read: metaq import copies the messages of a running broker", "readOnlyCommitLogStorePaths"),
	warnUnless(oneOf("75"), "expired segments are dropped at any use of the disk; "+insteadDiskShare, "diskMaxUsedSpaceRatio"),
	warnUnless(isOne, "a server does not divide its disk with others; "+insteadDiskShare, "replicasPerDiskPartition"),
	warnUnless(oneOf("0.8"), "a server does not divide its disk with others; "+insteadDiskShare, "logicalDiskSpaceCleanForciblyThreshold"),
	warnUnless(oneOf("true"), "a topic is compacted whenever its attribute cleanup.policy says so: remove the attribute to keep all messages", "enableCompaction"),
	warnUnless(oneOf("RMQ_SYS_TRACE_TOPIC"), "only RMQ_SYS_TRACE_TOPIC always exists: create another topic for traces with metaq topic create", "msgTraceTopicName"),
	warnUnless(oneOf("2147483647"), "to bound the number of delayed messages, set max-timers", "timerCongestNumEachSlot"),
	warnUnless(oneOf("86400000"), "to bound delays, set max-delay", "maxDelayTimeMills"),
	warnUnless(oneOf("136314880"), insteadSize, "grpcMaxInboundMessageSize"),
	warnUnless(oneOf("16384"), "properties may be as large as a message, or 32,767 bytes from a classic client; "+insteadSize, "maxUserPropertySize"),
	warnUnless(oneOf("128"), "properties may be as large as a message, or 32,767 bytes from a classic client; "+insteadSize, "userPropertyMaxNum"),
	warnUnless(isFalse, "to bound the number of light queues, set max-light-queues", "enableLmqQuota"),
	warnUnless(oneOf("900000"), "to keep lite topics longer, set the attribute lite.topic.expiration of their parent", "minLiteTTl"),
	warnUnless(oneOf("7"), "the index of keys covers all stored messages; to bound both, set retention-time", "maxRocksDBIndexQueryDays"),
	warnUnless(isFalse, "offsets stay until their group or topic is deleted: remove others with metaq offset delete", "enableCleanExpiredOffset"),
)

// warnUnless reports keys that have no effect here with a warning, unless the value is RocketMQ's default. advice says how to get the effect.
func warnUnless(usual harmless, advice string, keys ...string) []foreign {
	list := make([]foreign, len(keys))
	for i, k := range keys {
		list[i] = foreign{key: k, verdict: warned, reason: advice, accept: usual}
	}
	return list
}
