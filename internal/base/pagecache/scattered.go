package pagecache

// Prefetch loads the beginnings of many ranges of mem into the CPU cache. The first byte of mem has the offset base. The CPU overlaps more
// cache misses when few instructions lie between the loads, so most small messages take a path without a loop. The returned sum is
// meaningless.
//
//go:noinline
func Prefetch(mem []byte, base int64, ranges []Extent) (sum byte) {
	for _, r := range ranges {
		b, i := mem[r.From-base:min(r.To-base, int64(len(mem)))], 0
		if len(b) > 256 {
			c := b[:256]
			sum |= c[0] | c[64] | c[128] | c[192] | c[255]
			i = 319
		}
		for ; i < min(len(b), 512); i += 64 {
			sum |= b[i]
		}
		if len(b) > 0 {
			sum |= b[len(b)-1]
		}
	}
	return sum
}
