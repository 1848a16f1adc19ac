package sample

// Retained is the space of the topics that outlive the log on a node's disk.
type Retained struct {
	Bytes int64 // with what their messages in the log are going to need
	Limit int64 // retained-max-use; 0 if there are no such bytes, or the disk does not tell its size

	Largest RetainedTopic // of one shard
}

// RetainedTopic is a topic's part of [Retained].
type RetainedTopic struct {
	Name       string
	Bytes      int64
	Unconsumed bool // the topic keeps these bytes because a group has not finished them
}

// Use returns the used fraction of the limit, which may exceed 1.
func (r Retained) Use() float64 {
	if r.Limit == 0 {
		return 0
	}
	return float64(r.Bytes) / float64(r.Limit)
}

// Full reports whether sends to these topics are refused.
func (r Retained) Full() bool { return r.Use() > 1 }

// RetainedCopies is how often a replica stores a retained record: in views/ and in memory/.
const RetainedCopies = 2

// RetainedSpace is what a topic that outlives the log takes on this disk.
type RetainedSpace struct {
	Stored int64 // both copies of the messages whose segments are deleted
	Logged int64 // the other messages, as records
	// Reserved is what the copies of those other messages may need. It counts now, because nothing can refuse them later.
	Reserved int64
}
