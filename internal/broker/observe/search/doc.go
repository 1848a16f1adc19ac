// Package search finds messages by ID, key or tag. IDs and keys are looked up in the key index. Tags have no index, so a search by tag
// scans the newest part of each queue. The index outlasts deletions, so each record is checked against its queue.
package search
