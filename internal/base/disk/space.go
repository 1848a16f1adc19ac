package disk

import "github.com/cockroachdb/pebble/v2/vfs"

// Space returns the used and the free bytes of a folder's file system, both without the blocks that are reserved for root.
func Space(dir string) (used, free int64, err error) {
	usage, err := vfs.Default.GetDiskUsage(dir)
	return int64(usage.UsedBytes), int64(usage.AvailBytes), err
}

// Class groups file systems by their risks for a log.
type Class byte

// The classes.
const (
	Local       Class = iota // also any unknown file system
	Network                  // syncs and locks depend on a server
	CopyOnWrite              // overwriting needs new blocks
	Volatile                 // the content ends with a restart
)

// FileSystem describes the file system of a folder, as far as the operating system tells.
type FileSystem struct {
	Name      string // empty if it is unknown
	Class     Class
	FreeFiles int64 // -1 if there is no known limit
}
