// Package record is the view of small tables of versioned values, ordered by key. It folds PutRecord, and does not know what the values mean.
//
// Readers hold the shard's state lock shared; folding holds it exclusively.
package record
