package commitlog

import (
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/message"
)

// FetchLarge reads at most maxLargePages, parallelLargePages at a time. They may take 1/largePagesShare of the cache for cold reads.
const maxLargePages, parallelLargePages, largePagesShare = 16, 4, 4

// FetchLarge reads the whole large pages around n ascending positions into the page cache, for a reader that will need most of their
// bytes. It returns the bytes that this has taken from the disk. It reads nothing if the pages are too many, or while senders wait for
// the disk, so [Log.Fetch] has to follow. Any goroutine may call it.
func (l *Log) FetchLarge(n int, at func(i int) message.Position) int64 {
	if l.opts.Pacer.Active() {
		return 0
	}
	maxPages := int64(maxLargePages)
	if limit := l.opts.Cache.cold.maxBytes(); limit > 0 {
		maxPages = min(maxPages, limit/largePagesShare/pagecache.LargePage)
	}
	var pages []message.Position
	for i, end := 0, message.Position(0); i < n; i++ {
		if pos := at(i); pos >= end {
			page := pos - message.Position(int64(pos)%l.opts.SegmentBytes%pagecache.LargePage)
			end = min(page+pagecache.LargePage, l.segmentAfter(pos+1))
			if !l.Resident(pos, 1) {
				pages = append(pages, page)
			}
		}
		if int64(len(pages)) > maxPages {
			return 0
		}
	}
	var bytes atomic.Int64
	panics.Parallel(len(pages), parallelLargePages, func(i int) { bytes.Add(l.fetchLargePage(pages[i])) })
	return bytes.Load()
}

// fetchLargePage returns the bytes of the page that were missing, and that no other reader was loading.
func (l *Log) fetchLargePage(pos message.Position) (bytes int64) {
	s, err := l.pin(pos)
	if err != nil {
		return 0
	}
	defer func() { _ = s.release() }() // nothing was written
	m, off := s.mapped(), int64(pos-s.start)
	file, err := s.open()
	if m == nil || err != nil || pos+pagecache.LargePage > min(s.end(), l.Synced()) {
		return 0
	}
	missing := m.Absent(pagecache.Extent{From: off, To: off + pagecache.LargePage})
	if len(missing) == 0 {
		return 0
	}
	return s.loadMissing(m, missing, &l.opts.Cache.cold, func() { m.LoadLarge(file, off) })
}
