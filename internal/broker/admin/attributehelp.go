package admin

// AttributeHelp explains an attribute of topics or groups to people.
type AttributeHelp struct {
	Name, Default, Help string
	Values              []string // empty: any text
	Fixed               bool     // it is set only when the topic is created
}

// TopicAttributes returns help for the attributes of topics, the most used first.
func TopicAttributes() []AttributeHelp {
	return withValues(topicAttributes, []AttributeHelp{
		{Name: "retention.time", Help: "Age at which messages are deleted, such as 36h, 2d or forever. Without it, the setting retention-time applies."},
		{Name: "retention.bytes", Help: "Size on each shard above which the oldest messages are deleted, such as 1GiB."},
		{Name: "retention.queue.bytes", Help: "Size of each queue above which its oldest messages are deleted, such as 1GiB. Kafka's clients set it as retention.bytes."},
		{Name: "retention.unconsumed", Help: "Without it, only the topic's own retention deletes awaited messages. With keep none does, and with delete the server's does too."},
		{Name: "message.type", Help: "The only type of messages that gRPC clients may send. Without a type, the topic takes all."},
		{Name: "dedup", Default: "off", Help: "Stores a repeated message once: unique-key compares message IDs, and key:PROPERTY a property."},
		{Name: "dedup.window.time", Default: "10m", Help: "For how long a repeated message is recognized, from 1s to 7d."},
		{Name: "dedup.window.count", Default: "1000000", Help: "How many messages are remembered for deduplication."},
		{Name: "consistency", Default: "strict", Help: "While a node reaches no leader, strict refuses sends, and available keeps them on that node until it does."},
		{Name: "transactions.max.time", Help: "Refuses Kafka's transactional producers whose timeout is longer. With off it refuses all."},
		{Name: "partitioner", Default: "hashcode", Help: "The hash by which a key chooses its queue: murmur2 as in Kafka's Java client, crc32 as in librdkafka, fnv1a as in sarama."},
		{Name: "order.property", Help: "The property, such as KEYS, that bindings take for the order key of its messages."},
		{Name: "tag.policy", Default: "lenient", Help: "Whether a tag that no filter can match is only counted or refused."},
		{Name: "cleanup.policy", Default: "DELETE", Help: "COMPACTION keeps the newest message of each key: for ever, unless the topic has a retention."},
		{Name: "compaction.lag", Help: "Age below which compaction removes no message. Without it, the setting compaction-lag applies."},
		{Name: "compaction.max.lag", Help: "Age of a message at which its queue is compacted, however little that has grown."},
		{Name: "tombstone.time", Default: "24h", Help: "For how long a tombstone stays after compaction has removed the values of its key."},
		{Name: "message.timestamp.type", Default: "CreateTime", Help: "Whether Kafka's clients see the producer's time or the server's."},
		{Name: "limit.messages", Help: "Messages that producers may send in a second, or in a minute or hour, such as 20/m."},
		{Name: "limit.bytes", Help: "Bytes that producers may send in a second, such as 10MiB."},
		{Name: "limit.size", Help: "The largest body, such as 64KiB."},
		{Name: "importance", Default: "normal", Help: "An overloaded node slows topics of low importance first."},
		{Name: "lite.topic.expiration", Default: "-1", Help: "Minutes without a send after which a lite topic is deleted; -1 is never."},
		{Name: "shard", Help: "The only shard that has the topic."},
		{Name: "queue.type", Default: "SimpleCQ", Help: "Accepted for RocketMQ's tools. It has no effect."},
		{Name: "reserve.time", Default: "-1", Help: "Accepted for RocketMQ's tools. It has no effect."},
	})
}

// GroupAttributes returns help for the group attributes that the server acts on.
func GroupAttributes() []AttributeHelp {
	return withValues(groupAttributes, []AttributeHelp{
		{Name: "limit.messages", Help: "Messages that the group gets in a second, or in a minute or hour, such as 20/m."},
		{Name: "limit.bytes", Help: "Bytes that the group gets in a second, such as 10MiB."},
		{Name: "breaker.mode", Default: "alarm", Help: "When most deliveries fail, alarm only raises an alarm, and hold also stops the delivery until a probe succeeds."},
		{Name: "breaker.open", Default: "false", Help: "Holds the delivery. The commands of metaq breaker set it."},
		{Name: "broadcast.progress", Default: "client", Help: "Where the offsets of broadcast members are kept."},
		{Name: "broadcast.retry", Default: "off", Help: "With member, a message that fails at a broadcast member is retried for that member."},
		{Name: "fifo.topics", Help: "How gRPC consumers get topics of type FIFO. Without it they get them in parallel, and the group has a warning."},
		{Name: "commands.only", Default: "false", Help: "Retention does not wait for the group. Any other change, and any consumer but a command, removes the attribute."},
		{Name: "kafka.expires", Default: "false", Help: "Deletes an unused Kafka group. Any other change or protocol removes the attribute."},
		{Name: "push.prefetch", Default: "32", Help: "Messages of a topic and shard that may wait at a gRPC push consumer, besides those that it has begun lately."},
		{Name: "priority.factor", Default: "100", Help: "Percentage of pops that follow the priority of messages."},
		{Name: "lite.sub.model", Default: "Shared", Help: "With Exclusive, a new subscription takes a lite topic from its holder."},
		{Name: "lite.sub.client.quota", Default: "2000", Help: "Lite topics that one client may subscribe; -1 is no limit."},
		{Name: "lite.sub.reset.offset.exclusive", Default: "false", Help: "Whether a takeover moves the group to the first message of the lite topic."},
		{Name: "lite.sub.reset.offset.unsubscribe", Default: "false", Help: "Whether unsubscribing moves the group to the first message of the lite topic."},
		{Name: "lite.bind.topic", Help: "The only parent whose lite topics the group may subscribe."},
	})
}

func withValues(rules map[string]attribute, list []AttributeHelp) []AttributeHelp {
	for i := range list {
		list[i].Values, list[i].Fixed = rules[list[i].Name].values, rules[list[i].Name].fixed
	}
	return list
}
