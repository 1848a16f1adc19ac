package proxy

import "sync"

// copies allocates and reuses the memory for the requests that a proxy keeps.
type copies struct {
	filling *slab // nil: no slab is partly filled
}

// slab stores pipelined sends contiguously. Scattered copies would each cause cache misses, when they are copied and when they are
// answered.
type slab struct {
	made, alive, bytes int

	requests [128]pending
	frames   [64 << 10]byte
}

// maxSlabFrame is the longest frame in a slab.
const maxSlabFrame = 4 << 10

var (
	pendings = sync.Pool{New: func() any { return new(pending) }}
	slabs    = sync.Pool{New: func() any { return new(slab) }}
)

// make returns a request with a copy of a frame. brief says that it will be answered together with those before and behind it.
func (c *copies) make(frame []byte, brief bool) *pending {
	if !brief || len(frame) > maxSlabFrame {
		r := pendings.Get().(*pending)
		if cap(r.frame) > 4*len(frame) {
			r.frame = nil
		}
		*r = pending{frame: append(r.frame[:0], frame...)}
		return r
	}
	s := c.filling
	if s == nil || s.made == len(s.requests) || s.bytes+len(frame) > len(s.frames) {
		s = slabs.Get().(*slab)
		c.filling = s
	}
	r, end := &s.requests[s.made], s.bytes+len(frame)
	*r = pending{frame: append(s.frames[s.bytes:s.bytes:end], frame...), slab: s}
	s.made, s.alive, s.bytes = s.made+1, s.alive+1, end
	return r
}

// free takes back a request that nobody refers to. It is optional.
func (c *copies) free(r *pending) {
	s := r.slab
	if s == nil {
		pendings.Put(r)
		return
	}
	if s.alive--; s.alive > 0 {
		return
	}
	if c.filling == s {
		c.filling = nil
	}
	s.made, s.bytes = 0, 0
	slabs.Put(s)
}
