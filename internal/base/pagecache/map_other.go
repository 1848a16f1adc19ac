//go:build !linux || portable

package pagecache

import "github.com/cockroachdb/pebble/v2/vfs"

// Map does not exist on this system: everything is read with ReadAt.
type Map struct{}

// NewMap is not supported on this system.
func NewMap(vfs.File, int64) (*Map, error) { return nil, nil }

// Renew is not supported on this system.
func (*Map) Renew() {}

// Resident is not supported on this system.
func (*Map) Resident(int64, int64, int64) bool { return false }

// ResidentAll is not supported on this system.
func (*Map) ResidentAll(int64, int64, []Extent) bool { return false }

// Read is not supported on this system.
func (*Map) Read(func([]byte)) bool { return false }

// CopyOut is not supported on this system.
func (*Map) CopyOut(dst []byte, _ int64, _ int) ([]byte, bool) { return dst, false }

// Close is not supported on this system.
func (*Map) Close() error { return nil }

// ReadAhead is not supported on this system.
func ReadAhead(vfs.File, int64, int64) {}

// Evict is not supported on this system.
func Evict(vfs.File, int64, int64) {}

// SetRandomAccess is not supported on this system.
func SetRandomAccess(vfs.File, bool) {}

// DataExtents is not supported on this system.
func DataExtents(_ vfs.File, size int64) []Extent { return []Extent{{0, size}} }

// DiskBytes is not supported on this system.
func DiskBytes(vfs.FileInfo) int64 { return 0 }
