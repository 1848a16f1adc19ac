package fetch

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/buffers"
)

// Go collects garbage whenever the heap has doubled. A small program that reads a backlog would do that hundreds of times a second, and
// would return memory to the system only to take it again. So while large answers arrive, the process keeps a block that it never touches.
// The block delays each collection by its size.
const (
	headroomBytes = 8 << 20
	headroomTime  = time.Second // after the last large answer
	minLargeBytes = 128 << 10   // of an answer's records in the classic encoding
)

var headroom struct {
	mu    sync.Mutex
	block []byte
	timer *time.Timer
}

// keepHeadroom allocates the block, or keeps it for longer.
func keepHeadroom() {
	h := &headroom
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.block == nil {
		h.block, h.timer = buffers.NewUncleared(headroomBytes), time.AfterFunc(headroomTime, releaseHeadroom)
		return
	}
	h.timer.Reset(headroomTime)
}

func releaseHeadroom() {
	headroom.mu.Lock()
	defer headroom.mu.Unlock()
	headroom.block = nil
}
