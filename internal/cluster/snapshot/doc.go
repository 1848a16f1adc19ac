// Package snapshot transfers the copy of a shard to a node that cannot catch up from the leader's log. The receiver first says which part
// of the log it has, so an interrupted transfer resumes, also from another node. All snapshots that a node sends share one rate limit. The
// caller opens the streams.
package snapshot
