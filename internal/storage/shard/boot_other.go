//go:build !linux || portable

package shard

// bootOf is not known here, so every crash counts as a power cut.
func bootOf(string) string { return "" }
