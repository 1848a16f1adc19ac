package pagecache

// Prefetch has the processor read the beginnings of many ranges of mem, whose first byte has the offset base, at once: the fewer instructions between two
// lines of memory, the more of them it waits for together, so most small messages take the way without a loop. The sum is of no use.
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
