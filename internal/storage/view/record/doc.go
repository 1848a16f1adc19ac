// Package record is the view of small tables of versioned values, ordered by key. It folds PutRecord, and does not know what the values mean.
//
// Read under the shard's state lock (shared), changed under it (exclusive).
package record
