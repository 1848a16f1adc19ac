package sample

import "time"

// Slowed is a topic, group or user whose requests one limit has delayed in one shard. The counters are since the node began to slow it; an
// entry is dropped when nothing was delayed for Recent.
type Slowed struct {
	Kind  string // topic, group or user
	Name  string
	Limit string // limit.messages, limit.bytes or degradation
	Reads bool   // readers are slowed, not senders
	Shard string
	Share int64 // messages or bytes a second that the limit allows in this shard

	Since, Last time.Time // the first and the latest delay, without a pause of 10 s between them

	Delayed int64         // sends that have waited, or times that a reader was held
	Refused int64         // sends
	Dropped int64         // one-way sends that were refused, which their senders do not learn
	Waited  time.Duration // the sum over sends; for readers, the time in which they were held
}

// Degradation is how far a node has reduced its other work to keep sends fast.
type Degradation struct {
	Step   int // 0 to 4
	Pinned bool
	Since  time.Time     // of the step; zero if it has never changed
	Wait   time.Duration // the mean that sends have lately waited for their commit
	Pace   int64         // at steps 3 and 4: bytes a second for each paced topic in a shard, where a message counts 1 KiB more than its body
}
