package store

// The tables of records by which a broker admits requests. Part of the on-disk format.
const (
	Policies        = "policies"
	TopicPermits    = "topic-permits"
	GroupPermits    = "group-permits"
	ProducerPermits = "producer-permits"
)
