package sample

import "time"

// Spool is the messages of available topics that a node has kept while it reached no leader. The counters are since the process began.
type Spool struct {
	Waiting int64  // messages
	Bytes   int64  // of the files
	Problem string // why the last delivery has failed; empty if none was tried

	Kept, Delivered int64
	Rejected        int64 // sends that the spool did not take
	Refused         int64 // messages that were kept, and did not enter their topic

	Refusal   string // the cause for the last of those
	RefusedAt time.Time
}
