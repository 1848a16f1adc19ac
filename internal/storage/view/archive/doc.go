// Package archive is the view (state computed from a shard's log) that lists which objects in object storage contain the old messages of
// each topic.
//
// A topic has one [Series] of numbered objects, in the order of the log. A topic that is created again gets a new series. Only a summary of
// each series is in memory. The descriptions of the objects stay in the shard's key-value store, so memory and start time do not grow with
// the archive.
//
// The view has a lock of its own, and its series are immutable, so any goroutine may read it with or without the lock that guards the other
// views.
package archive
