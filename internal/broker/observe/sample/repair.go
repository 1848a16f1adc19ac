package sample

import "time"

// Repair sums up a node's repairs of one part of a shard, such as its log or its views.
type Repair struct {
	Part         string
	Count, Bytes int64
	Time         time.Time // of the last one
	Cause        string    // likewise
}
