// Package search finds messages by ID, key or tag. IDs and keys are looked up in the key index. Tags have no index, so a search by tag
// scans the newest part of each queue.
package search
