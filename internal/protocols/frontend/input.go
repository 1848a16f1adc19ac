package frontend

import (
	"bufio"
	"io"
	"sync"
)

const readBufferBytes, burstBufferBytes = 4 << 10, 64 << 10

var burstBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, burstBufferBytes) }}

// input buffers the reads of a connection. During a burst, a large buffer reads through the small one.
type input struct {
	*bufio.Reader
	small *bufio.Reader
}

// adapt chooses the buffer between two frames.
func (in *input) adapt(from io.Reader, bursts bool) {
	switch {
	case in.small == nil:
		in.small = bufio.NewReaderSize(from, readBufferBytes)
		in.Reader = in.small
	case in.Reader == in.small && bursts && in.Buffered() > readBufferBytes/2:
		in.Reader = burstBuffers.Get().(*bufio.Reader)
		in.Reset(in.small)
	case in.Reader != in.small && in.Buffered() == 0:
		in.Reset(nil)
		burstBuffers.Put(in.Reader)
		in.Reader = in.small
	}
}
