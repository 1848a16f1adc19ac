package shard

// Room is how many bytes of the disk under the shard are in use, by anybody, and how many are free; ok is false when the disk does not tell.
func (s *Shard) Room() (used, free int64, ok bool) {
	u, err := s.opts.FS.GetDiskUsage(s.opts.Dir)
	if err != nil || u.UsedBytes+u.AvailBytes == 0 {
		return 0, 0, false
	}
	return int64(u.UsedBytes), int64(u.AvailBytes), true
}
