//go:build !invariants && !race

package shard

// invariants has a leader compare each of its folds with a follower's: see compareFolds.
var invariants = false
