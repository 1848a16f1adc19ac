// Package archive is the view that knows which objects of the archive have the old messages of each topic.
//
// A topic has one [Series] of numbered objects, in the order of the log. A topic that is created again gets a new series. Only series are in memory;
// their objects stay in the store, so memory and start time do not grow with the archive.
//
// The view has a lock of its own, and its series are immutable, so any goroutine may read it with or without the shard's state lock.
package archive
