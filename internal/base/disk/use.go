package disk

// FreeBelow is how many of the free bytes can be written until the use reaches a limit. Both go from 0 to 1, as df reports them. The disk's size
// would mislead, because it includes reserved blocks.
func FreeBelow(free int64, use, limit float64) int64 {
	if use >= limit {
		return 0
	}
	return int64(float64(free) * (limit - use) / (1 - use))
}
