// Package search finds messages by key or tag.
// Keys have an index; for a tag, the newest part of each queue is read.
package search
