package pagecache

// fetchedAtOnce is how many ranges are fetched before they are copied.
const fetchedAtOnce = 32

// AppendRanges appends ranges of mem, whose first byte has the offset base. Copied one by one, the processor would wait for the memory at each.
func AppendRanges(dst, mem []byte, base int64, ranges []Extent) []byte {
	for ; len(ranges) > 0; ranges = ranges[min(len(ranges), fetchedAtOnce):] {
		some := ranges[:min(len(ranges), fetchedAtOnce)]
		fetch(mem, base, some)
		for _, r := range some {
			dst = append(dst, mem[r.From-base:r.To-base]...)
		}
	}
	return dst
}

// fetch has the processor read the beginnings of many ranges at once: the fewer instructions between two lines of memory, the more of them it waits for
// together, so most small messages take the way without a loop. The sum is of no use.
//
//go:noinline
func fetch(mem []byte, base int64, ranges []Extent) (sum byte) {
	for _, r := range ranges {
		b, i := mem[r.From-base:r.To-base], 0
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
