package commitlog

import (
	"sync"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// LargeRecord is the minimum size, in bytes, of a record that a [Cache] treats as large.
const LargeRecord = 256 << 10

// Cache bounds two parts of the page cache for all logs of a node: what [Log.Fetch] has read, and large records. The kernel cannot be told which
// pages to drop first, so each part evicts its own oldest pages. The zero value has no limit. Any goroutine may use it.
type Cache struct {
	cold, large cachePart
	blocks      blockCache // of compressed segments; its limit is fixed
	sums        sumCache   // likewise
}

// SetLimit sets the bytes of each part; 0 is no limit. A part that is above the limit shrinks when it next gets pages.
func (c *Cache) SetLimit(bytes int64) {
	c.cold.setLimit(bytes)
	c.large.setLimit(bytes)
}

// Bytes is the size of the parts. The kernel may have dropped some of their pages by itself.
func (c *Cache) Bytes() (cold, large int64) { return c.cold.size(), c.large.size() }

// cachePart is a list of ranges in the page cache, the oldest first.
type cachePart struct {
	mu           sync.Mutex
	limit, bytes int64
	ranges       []cachedRange
}

type cachedRange struct {
	segment *segment
	pagecache.Extent
}

func (p *cachePart) setLimit(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = bytes
	if bytes == 0 {
		p.ranges, p.bytes = nil, 0
	}
}

func (p *cachePart) maxBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.limit
}

func (p *cachePart) size() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bytes
}

// add records ranges as cached, and evicts the oldest ones if necessary. The new ranges stay even if they alone exceed the limit, because
// their reader needs them.
func (p *cachePart) add(ranges ...cachedRange) {
	for _, old := range p.replace(ranges) {
		if old.segment.acquire() {
			old.segment.evict(old.From, old.To-old.From)
			_ = old.segment.release() // nothing was written
		}
	}
}

// replace records ranges as cached, and returns the ranges to evict.
func (p *cachePart) replace(ranges []cachedRange) (old []cachedRange) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit == 0 {
		return nil
	}
	for _, r := range ranges {
		p.bytes += r.To - r.From
	}
	n := 0
	for ; p.bytes > p.limit && n < len(p.ranges); n++ {
		p.bytes -= p.ranges[n].To - p.ranges[n].From
	}
	old, p.ranges = p.ranges[:n], append(p.ranges[n:], ranges...)
	return old
}

// CountLarge adds a synced record of at least [LargeRecord] bytes to the cache's part for such records. Any goroutine may call it.
func (l *Log) CountLarge(pos message.Position, n int) {
	if s, ok := l.find(pos); ok {
		off := int64(pos - s.start)
		l.opts.Cache.large.add(cachedRange{s, pagecache.Extent{From: off, To: min(off+int64(n), s.size)}})
	}
}

// evictStep is a multiple of the units in which the page cache gives memory up.
const evictStep = 2 << 20

// Evict asks the page cache to give up about a range that is synced. Ranges that follow each other leave no gap. Any goroutine may call it.
func (l *Log) Evict(from, to message.Position) {
	for pos, end := max(from/evictStep*evictStep, l.Start()), to/evictStep*evictStep; pos < end; {
		s, err := l.pin(pos)
		if err != nil {
			return
		}
		part := min(end, s.end())
		s.evict(int64(pos-s.start), int64(part-pos))
		_ = s.release() // nothing was written
		pos = part
	}
}

// evict asks the page cache to give up the whole pages of a range. REQUIRES: acquired.
func (s *segment) evict(off, n int64) {
	f, err := s.open()
	if err != nil {
		return
	}
	if m := s.view.Load(); m != nil {
		m.Unmap(off, n) // the kernel keeps pages that are mapped
		defer m.Forget(off, n)
	}
	pagecache.Evict(f, off, n)
}
