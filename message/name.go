package message

import "strings"

// Maximum lengths of names, in bytes.
const (
	// MaxTopic is the maximum length in bytes of an ordinary topic's name.
	MaxTopic = 127
	// MaxLongTopic is the maximum length in bytes of a topic name that begins with RetryPrefix or DLQPrefix.
	MaxLongTopic = 255
	// MaxGroup is the maximum length in bytes of a group's name.
	MaxGroup = 120
)

// Reserved prefixes and suffixes of topic and group names.
const (
	RetryPrefix       = "%RETRY%"      // topics with the messages that a group has to consume again
	DLQPrefix         = "%DLQ%"        // topics with the messages that a group failed to consume (dead letters)
	SystemTopicPrefix = "rmq_sys_"     // topics that the broker uses internally
	SystemGroupPrefix = "CID_RMQ_SYS_" // groups that the broker uses internally
	replyTopicSuffix  = "_REPLY_TOPIC" // topics for the replies in request-reply messaging
)

// Topics with a special purpose.
const (
	TopicAutoCreate       = "TBW102"                      // the template for topics that are created by their first send
	TopicSchedule         = "SCHEDULE_TOPIC_XXXX"         // delayed messages that have a delay level (a predefined delay)
	TopicTimer            = "rmq_sys_wheel_timer"         // delayed messages that have an arbitrary delivery time
	TopicHalf             = "RMQ_SYS_TRANS_HALF_TOPIC"    // transactional messages before their commit ("half messages")
	TopicHalfOp           = "RMQ_SYS_TRANS_OP_HALF_TOPIC" // RocketMQ's log of transactions that have ended
	TopicTrace            = "RMQ_SYS_TRACE_TOPIC"         // the default topic for the message traces that clients send
	TopicTransactionStale = "TRANS_CHECK_MAX_TIME_TOPIC"  // transactional messages whose producer never reported an outcome
	TopicUndelivered      = "TIMER_UNDELIVERED_TOPIC"     // delayed messages that cannot be delivered, e.g. to a deleted topic
	TopicSelfTest         = "SELF_TEST_TOPIC"             // reserved by RocketMQ; clients may not send to it
	TopicOffsetMoved      = "OFFSET_MOVED_EVENT"          // RocketMQ's topic for reports of pulls at an offset outside the queue
	TopicBenchmark        = "BenchmarkTest"               // a predefined topic with many queues, for load tests
	topicCheckpoint       = "CHECKPOINT_TOPIC"
	topicRocksDBHalf      = "RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC"
	topicRocksDBHalfOp    = "RMQ_SYS_ROCKSDB_TRANS_OP_HALF_TOPIC"
)

// bytesAllowedInName is true for each byte that is allowed in a topic or group name.
var bytesAllowedInName = func() (t [256]bool) {
	for _, c := range []byte("%|_-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") {
		t[c] = true
	}
	return t
}()

// ValidTopic checks a topic name: 1 to 127 letters, digits or the characters % | _ -. Retry and dead-letter topics may have up to 255. The
// error is a [*NameError].
func ValidTopic(name string) error {
	limit := MaxTopic
	if strings.HasPrefix(name, RetryPrefix) || strings.HasPrefix(name, DLQPrefix) {
		limit = MaxLongTopic
	}
	return validateName("topic", name, limit)
}

// ValidGroup checks the name of a producer or consumer group: 1 to 120 letters, digits or the characters % | _ -. The error is a
// [*NameError].
func ValidGroup(name string) error { return validateName("group", name, MaxGroup) }

func validateName(kind, name string, limit int) error {
	if strings.TrimSpace(name) == "" {
		return &NameError{Kind: kind, Name: name, Why: "is blank"}
	}
	if len(name) > limit {
		return &NameError{Kind: kind, Name: name, Why: "is too long", Limit: limit}
	}
	for i := range len(name) {
		if !bytesAllowedInName[name[i]] {
			return &NameError{Kind: kind, Name: name, Why: "has a character other than % | _ - letters and digits"}
		}
	}
	return nil
}

// RetryTopic returns the name of a group's retry topic.
func RetryTopic(group string) string { return RetryPrefix + group }

// DLQTopic returns the name of a group's dead-letter topic.
func DLQTopic(group string) string { return DLQPrefix + group }

// ReplyTopic returns the name of a cluster's topic for replies to requests.
func ReplyTopic(cluster string) string { return cluster + replyTopicSuffix }

// PopRetryTopic returns the name of the retry topic for a group that consumes topic in RocketMQ's pop mode, in which each message is
// acknowledged individually. The name follows RocketMQ's default scheme (version 1).
func PopRetryTopic(group, topic string) string { return RetryPrefix + group + "_" + topic }

// PopRetryTopicV2 is like [PopRetryTopic], but follows version 2 of the naming scheme. The separator is "+", which cannot occur in a group
// or topic name.
func PopRetryTopicV2(group, topic string) string { return RetryPrefix + group + "+" + topic }

// IsRetryTopic reports whether a topic is a retry topic.
func IsRetryTopic(topic string) bool { return strings.HasPrefix(topic, RetryPrefix) }

// IsDLQTopic reports whether a topic is a dead-letter topic.
func IsDLQTopic(topic string) bool { return strings.HasPrefix(topic, DLQPrefix) }

// GroupOfRetryTopic returns a retry topic's name without RetryPrefix; ok is false for other topics. The result is the group's name. For a
// name from [PopRetryTopic] or [PopRetryTopicV2], the result also includes the separator and the original topic.
func GroupOfRetryTopic(topic string) (group string, ok bool) {
	return strings.CutPrefix(topic, RetryPrefix)
}

// IsSystemTopic reports whether the name topic is reserved for the broker's internal use. It does not recognize the system topics that have
// the name of a cluster or of a broker.
func IsSystemTopic(topic string) bool {
	switch topic {
	case TopicAutoCreate, TopicSchedule, TopicBenchmark, TopicHalf, TopicTrace, TopicHalfOp, TopicTransactionStale,
		TopicSelfTest, TopicOffsetMoved, topicCheckpoint, topicRocksDBHalf, topicRocksDBHalfOp:
		return true
	}
	return strings.HasPrefix(topic, SystemTopicPrefix)
}

// SendForbidden reports whether clients may not send to a topic.
func SendForbidden(topic string) bool {
	switch topic {
	case TopicSchedule, TopicHalf, TopicHalfOp, TopicTransactionStale, TopicSelfTest, TopicOffsetMoved:
		return true
	}
	return false
}

// IsSystemGroup reports whether a group belongs to the broker itself.
func IsSystemGroup(group string) bool { return strings.HasPrefix(group, SystemGroupPrefix) }

// IsPredefinedGroup reports whether a group is one that clients and tools use internally. Such groups are not listed as user groups.
func IsPredefinedGroup(group string) bool {
	switch group {
	case "DEFAULT_CONSUMER", "DEFAULT_PRODUCER", "TOOLS_CONSUMER", "SCHEDULE_CONSUMER", "FILTERSRV_CONSUMER",
		"__MONITOR_CONSUMER", "CLIENT_INNER_PRODUCER", "SELF_TEST_P_GROUP", "SELF_TEST_C_GROUP", "CID_ONS-HTTP-PROXY",
		"CID_ONSAPI_PERMISSION", "CID_ONSAPI_OWNER", "CID_ONSAPI_PULL", "CID_RMQ_SYS_TRANS":
		return true
	}
	return false
}
