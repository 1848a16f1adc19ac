package queue

import (
	"fmt"
	"sync"

	"github.com/metaqio/metaq/message"
)

// Who is far behind reads a queue from the store, in order. So that only one look in many has to go there, it leaves the chunks that follow with
// the queue, packed as they were stored, and Read finds them.
const (
	aheadChunks = 16       // a reader of 32 messages comes back after 32 times
	aheadBytes  = 16 << 10 // of chunks for a reader that takes so many messages that aheadChunks would last less than four times
	aheadMemory = 64 << 10 // bytes of memory for the index, for each queue that may have such chunks: they take 4 to 20 KiB besides
)

// ahead is some chunks of a queue, one after the other, that were read from the store.
type ahead struct {
	firstNo int64
	chunks  [][]byte
}

// read is Queue.Read, as far as the chunks go.
func (a *ahead) read(from message.QueueOffset, dst []Entry) (n int, err error) {
	no, skip := int64(from/chunkEntries)-a.firstNo, int(from%chunkEntries)
	for ; no >= 0 && no < int64(len(a.chunks)) && n < len(dst); no++ {
		found, err := unpack(a.chunks[no], skip, dst[n:])
		if err != nil {
			return 0, err
		}
		n, skip = n+found, 0
	}
	for i := range dst[:n] {
		dst[i].Offset = from + message.QueueOffset(i)
	}
	return n, nil
}

// readAhead is Read of what is in the store, as far as it was read ahead.
func (q *Queue) readAhead(from message.QueueOffset, dst []Entry) (int, error) {
	if a := q.ahead.Load(); a != nil {
		if n, err := a.read(from, dst); n > 0 && err == nil {
			return n, nil
		}
	}
	return 0, ErrCold
}

// aheads knows which queues have chunks of that kind, and takes them away from the one that got them first.
type aheads struct {
	mu    sync.Mutex
	order []*Queue // as many as there may be
	next  int
}

// keep leaves chunks with a queue.
func (k *aheads) keep(q *Queue, a *ahead) {
	if len(k.order) == 0 || q.ahead.Swap(a) != nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if old := k.order[k.next]; old != nil {
		old.ahead.Store(nil)
	}
	k.order[k.next] = q
	k.next = (k.next + 1) % len(k.order)
}

// ReadAhead is Read for one who is going to read on from there: the queue keeps what follows in memory for a while, where [Queue.Read] finds it.
func (s Stored) ReadAhead(from message.QueueOffset, dst []Entry) (n int, err error) {
	if s.q.Sparse() {
		return s.Read(from, dst)
	}
	a, bytes := &ahead{firstNo: int64(from / chunkEntries)}, 0
	err = s.scan(a.firstNo, func(packed []byte) bool {
		a.chunks = append(a.chunks, append([]byte(nil), packed...))
		bytes += len(packed)
		return len(a.chunks) < aheadChunks || len(dst) > aheadChunks*chunkEntries/4 && bytes < aheadBytes
	})
	if err == nil {
		n, err = a.read(from, dst)
	}
	if err != nil {
		return 0, fmt.Errorf("read queue index: %w", err)
	}
	if len(a.chunks) > 1 {
		s.q.topic.view.aheads.keep(s.q, a)
	}
	return n, nil
}
