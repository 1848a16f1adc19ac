package server

import "github.com/metaqio/metaq/internal/cluster/diskspace"

// diskOf reports the disk of a folder with this node's limits; nil if its size is unknown.
func (n *Server) diskOf(folder string) *diskspace.Disk {
	u, err := n.opts.Disk.GetDiskUsage(folder)
	if err != nil || u.UsedBytes+u.AvailBytes == 0 {
		return nil
	}
	s := n.settings()
	return &diskspace.Disk{Used: int64(u.UsedBytes), Free: int64(u.AvailBytes), MaxUse: s.DiskMaxUse, StopUse: s.DiskStopUse}
}
