package testcluster

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is the real disk, but reports that it is empty, or 95% full.
type Disk struct {
	vfs.FS
	Full atomic.Bool
}

// NewDisk returns an empty disk for [server.Options].
func NewDisk() *Disk { return &Disk{FS: vfs.Default} }

// GetDiskUsage implements [vfs.FS].
func (d *Disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	const total = 1 << 40
	if d.Full.Load() {
		return vfs.DiskUsage{TotalBytes: total, UsedBytes: total / 20 * 19, AvailBytes: total / 20}, nil
	}
	return vfs.DiskUsage{TotalBytes: total, AvailBytes: total}, nil
}
