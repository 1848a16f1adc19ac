//go:build !linux || portable

package doctor

// clockSynchronized is unknown here.
func clockSynchronized() (synced, known bool) { return false, false }
