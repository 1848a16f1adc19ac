package pagecache

// Scattered are some ranges that lie apart in memory. Copied one by one, the processor would wait for the memory at each.
type Scattered [32][]byte

// AppendTo appends the first n ranges.
func (a *Scattered) AppendTo(dst []byte, n int) []byte {
	fetch(a[:n])
	for _, b := range a[:n] {
		dst = append(dst, b...)
	}
	return dst
}

// fetch has the processor read the beginnings of many ranges at once: the fewer instructions between two lines of memory, the more of them it waits for
// together, so most small messages take the way without a loop. The sum is of no use.
//
//go:noinline
func fetch(ranges [][]byte) (sum byte) {
	for _, b := range ranges {
		i := 0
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
