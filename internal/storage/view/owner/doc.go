// Package owner is the view of who consumes which queues in order: the last client to which a group's lock of a queue was given. For how long the
// lock is its own is not in the log, and not here: see the broker's locks.
//
// It folds OwnQueues, and forgets what belongs to topics and groups that are deleted.
//
// Files: view.go (the table), store.go (its checkpoint).
package owner
