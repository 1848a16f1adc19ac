//go:build !linux || portable

package daemon

// QuietScheduler does nothing on this system.
func QuietScheduler() (stop func()) { return func() {} }
