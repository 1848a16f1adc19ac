// Package owner is the view (state computed from a shard's log) of queue ownership for ordered consumption: for each group and queue, the
// client that was last granted the queue's lock. The lock's expiry is not in the log or in this view; the broker keeps it in memory.
//
// The view applies the log command OwnQueues, and removes the owners of deleted topics and groups.
package owner
