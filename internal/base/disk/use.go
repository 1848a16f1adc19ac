package disk

// FreeBelow returns how many of the free bytes can be written before disk usage reaches limit. use and limit are fractions from 0 to 1, as
// df reports them. The disk's size is not used, because it includes reserved blocks.
func FreeBelow(free int64, use, limit float64) int64 {
	if use >= limit {
		return 0
	}
	return int64(float64(free) * (limit - use) / (1 - use))
}
