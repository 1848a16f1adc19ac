//go:build !race

package testenv

// PoolsWork is false under the race detector, where a sync.Pool drops values at random, so that each use of a regular expression may allocate.
const PoolsWork = true
