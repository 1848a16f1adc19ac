package buffers

import (
	"math/bits"
	"strings"
	"sync"
	"unsafe"
)

// maxClass is the binary logarithm of the largest size that is reused.
const maxClass = 24

// pools[i] has slices of 1<<i bytes.
var pools [maxClass + 1]sync.Pool

// Set is the pooled slices of one owner, which are released together. The zero value is empty.
type Set []*[]byte

// Take returns a slice with arbitrary content, which is valid until Release.
func (s *Set) Take(size int) []byte {
	b := get(size)
	*s = append(*s, b)
	return (*b)[:size]
}

// Get returns a pooled slice that belongs to no Set yet. Pass the slice to [Set.Adopt] so that it is reused.
func Get(size int) []byte { return (*get(size))[:size] }

// Adopt adds a slice to the set, so that Release returns it to the pool. The slice must have no other owner.
func (s *Set) Adopt(b []byte) { *s = append(*s, new(b[:cap(b)])) }

// NewUncleared allocates a slice with arbitrary content, for a caller that overwrites all of it. Unlike make, it does not clear the memory.
func NewUncleared(size int) []byte {
	var b strings.Builder // the only allocation of the standard library that neither clears nor fills
	b.Grow(max(size, 1))
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), size)
}

func classOf(size int) int { return bits.Len(uint(max(size, 1) - 1)) }

func get(size int) *[]byte {
	class := classOf(size)
	if class > maxClass {
		return new(make([]byte, size))
	}
	if b, ok := pools[class].Get().(*[]byte); ok {
		return b
	}
	return new(make([]byte, 1<<class))
}

// Release returns all slices to the pool, and empties the set. Slices that are never released are garbage-collected.
func (s *Set) Release() {
	for _, b := range *s {
		if class := classOf(len(*b)); class <= maxClass && len(*b) == 1<<class {
			pools[class].Put(b)
		}
	}
	clear(*s)
	*s = (*s)[:0]
}
