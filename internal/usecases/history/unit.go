package history

// Unit is the unit of a metric's values.
type Unit string

// The units.
const (
	Count             Unit = "count" // of connections, members or transactions
	Messages          Unit = "messages"
	MessagesPerSecond Unit = "messages/s"
	Bytes             Unit = "bytes"
	BytesPerSecond    Unit = "bytes/s"
	Seconds           Unit = "seconds"
	Share             Unit = "share" // from 0 to 1
)

// Unit returns the unit of a metric.
func (m Metric) Unit() Unit {
	switch m {
	case Connections, Transactions, GroupMembers:
		return Count
	case In, Out, TopicIn, TopicOut, GroupOut, GroupDone, GroupRetries:
		return MessagesPerSecond
	case LogBytes, TopicBytes, ReplicaLogBytes, ReplicaDiskFree, ReplicaBehind:
		return Bytes
	case InBytes, TopicInBytes:
		return BytesPerSecond
	case GroupLagAge, SubscriptionLagAge, ReplicaSync:
		return Seconds
	case DiskUse, ReplicaDiskUse:
		return Share
	default:
		return Messages
	}
}
