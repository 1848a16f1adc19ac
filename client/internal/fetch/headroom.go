package fetch

import (
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/metaqio/metaq/internal/base/buffers"
)

// Go collects garbage whenever the heap has doubled. A small program that reads a backlog would do that hundreds of times a second, and
// would return memory to the system only to take it again. So while large answers arrive, the process keeps a block that it never touches.
// The block delays each collection by its size.
const (
	headroomBytes = 5 << 20
	headroomTime  = time.Second // the first answer that comes so long after the last large one releases the block
	minLargeBytes = 128 << 10   // of an answer's records in the classic encoding
)

// sharedBlock is the block of all consumers, for as long as one refers to it.
var sharedBlock struct {
	sync.Mutex
	weak.Pointer[[]byte]
}

// headroom is one consumer's reference to the block.
type headroom struct {
	block     atomic.Pointer[[]byte]
	lastLarge atomic.Int64 // Unix ns
}

// observe takes the size of an answer.
func (h *headroom) observe(bytes int64) {
	switch held := h.block.Load() != nil; {
	case bytes >= minLargeBytes:
		h.lastLarge.Store(time.Now().UnixNano())
		if !held {
			h.block.Store(takeSharedBlock())
		}
	case held && time.Since(time.Unix(0, h.lastLarge.Load())) > headroomTime:
		h.block.Store(nil)
	}
}

func takeSharedBlock() *[]byte {
	sharedBlock.Lock()
	defer sharedBlock.Unlock()
	block := sharedBlock.Value()
	if block == nil {
		block = new(buffers.NewUncleared(headroomBytes))
		sharedBlock.Pointer = weak.Make(block)
	}
	return block
}
