//go:build !linux || portable

package pagecache

import "github.com/cockroachdb/pebble/v2/vfs"

// Uncached is not supported on this system.
func Uncached(vfs.File, int64, int64) (forget func()) { return func() {} }

// Absent is not supported on this system.
func (*Map) Absent(Extent) []Extent { return nil }

// Claim is not supported on this system.
func (*Map) Claim(Extent) []Extent { return nil }

// Unclaim is not supported on this system.
func (*Map) Unclaim(Extent) {}

// Unmap is not supported on this system.
func (*Map) Unmap(int64, int64) {}

// Forget is not supported on this system.
func (*Map) Forget(int64, int64) {}

// Load is not supported on this system.
func (*Map) Load(vfs.File, []Extent) int64 { return 0 }

// LoadLarge is not supported on this system.
func (*Map) LoadLarge(vfs.File, int64) {}
