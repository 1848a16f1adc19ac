package raftlog

import (
	"math/bits"
	"sync"
)

// buffers[i] holds memory of 1<<i bytes for frames on their way. Without it, every replicated byte would be garbage once for each follower.
var buffers [bits.UintSize]sync.Pool

// Buffer returns memory for a frame of the message. It is reused after [Message.Release] or, if the message is from [ParseHeader], after Step and Pump.
func (m *Message) Buffer(size int) []byte {
	class := bits.Len(uint(max(size, 1) - 1))
	b, ok := buffers[class].Get().(*[]byte)
	if !ok {
		b = new(make([]byte, 1<<class))
	}
	m.lent = append(m.lent, b)
	return (*b)[:size]
}

// Release says that nobody reads the frames any more, also not through a copy of the message. It is optional.
func (m *Message) Release() { m.lent, m.Frames = release(m.lent), nil }

func release(lent []*[]byte) []*[]byte {
	for _, b := range lent {
		buffers[bits.Len(uint(len(*b)-1))].Put(b)
	}
	clear(lent)
	return lent[:0]
}
