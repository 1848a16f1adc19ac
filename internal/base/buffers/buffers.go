package buffers

import (
	"math/bits"
	"sync"
)

// maxClass is the binary logarithm of the largest size that is reused.
const maxClass = 24

// pools[i] has slices of 1<<i bytes.
var pools [maxClass + 1]sync.Pool

// Set is the slices that one owner has taken. The zero value is empty.
type Set []*[]byte

// Take returns a slice with arbitrary content, which is valid until Release.
func (s *Set) Take(size int) []byte {
	class := bits.Len(uint(max(size, 1) - 1))
	if class > maxClass {
		return make([]byte, size)
	}
	b, ok := pools[class].Get().(*[]byte)
	if !ok {
		b = new(make([]byte, 1<<class))
	}
	*s = append(*s, b)
	return (*b)[:size]
}

// Release has all slices reused, and empties the set. Without it they are garbage.
func (s *Set) Release() {
	for _, b := range *s {
		pools[bits.Len(uint(len(*b)-1))].Put(b)
	}
	clear(*s)
	*s = (*s)[:0]
}
