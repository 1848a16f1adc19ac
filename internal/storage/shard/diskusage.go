package shard

// DiskSpace returns the used and free bytes of the whole disk that the shard is on. ok is false if they are unknown.
func (s *Shard) DiskSpace() (used, free int64, ok bool) {
	u, err := s.opts.FS.GetDiskUsage(s.opts.Dir)
	if err != nil || u.UsedBytes+u.AvailBytes == 0 {
		return 0, 0, false
	}
	return int64(u.UsedBytes), int64(u.AvailBytes), true
}
