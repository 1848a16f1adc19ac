package commitlog

import (
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// maxGap is how far apart ranges may lie for one read to cover both. Reading so much costs a disk about as much as one more request.
const maxGap = 64 << 10

// Fetch reads into the page cache what n ranges lack, and returns the bytes that this has taken from the disk. It reads up to spare bytes
// besides: gaps between the ranges, which other queues need next, and what follows them. The kernel's own read-ahead could be neither
// charged to a reader nor evicted. Where the page cache cannot be asked, Fetch reads nothing and returns the size of the ranges. Errors are
// left to the [Log.Read] that follows. Any goroutine may call it.
func (l *Log) Fetch(n int, at func(i int) (message.Position, int), spare int64) (bytes int64) {
	return l.fetch(n, at, spare, false)
}

// FetchRecords is Fetch for records with their classic sizes. It also reads the bases of packed ones, and the frames that have to be verified first.
func (l *Log) FetchRecords(n int, at func(i int) (message.Position, int), spare int64) (bytes int64) {
	return l.fetch(n, at, spare, true) + l.fetchFrames(n, at)
}

// fetchFrames reads and verifies the frames of the ranges whose chunks have no sums, and returns the bytes that this has taken from the disk.
func (l *Log) fetchFrames(n int, at func(i int) (message.Position, int)) (bytes int64) {
	read := func(dst []byte, pos message.Position, size int) ([]byte, error) {
		if !l.Resident(pos, size) {
			bytes += l.Fetch(1, func(int) (message.Position, int) { return pos, size }, 0)
		}
		return l.read(dst, pos, size)
	}
	var scratch []byte
	for i := range n {
		pos, size := at(i)
		if pos < l.Start() || l.ring.contains(pos, size) || l.sums.get(pos) != 0 && l.sums.get(pos+message.Position(size)-1) != 0 {
			continue
		}
		var err error
		if scratch, err = l.readVerified(scratch[:0], pos, l.clip(pos, size), read); err != nil {
			break
		}
	}
	return bytes
}

func (l *Log) fetch(n int, at func(i int) (message.Position, int), spare int64, withBases bool) (bytes int64) {
	for i := 0; i < n; {
		pos, size := at(i)
		s, err := l.pin(pos)
		if err != nil {
			bytes += int64(size) // it may have been kept in the view store
			i++
			continue
		}
		f := fetching{segment: s, cache: &l.opts.Cache.cold, pacer: l.opts.Pacer, written: int64(min(s.end(), l.Written()) - s.start), spare: spare}
		first := i
		for ; i < n; i++ {
			if pos, size = at(i); pos < s.start || pos >= s.end() {
				break
			}
			if !l.ring.contains(pos, size) {
				f.add(int64(pos-s.start), int64(size))
			}
		}
		bytes, spare = bytes+f.load(), f.spare
		if withBases {
			bytes += f.loadBases(first, i, at)
		}
		_ = s.release() // nothing was written
	}
	return bytes
}

// fetching is the part of a Fetch in one segment.
type fetching struct {
	segment *segment
	cache   *cachePart
	pacer   *pagecache.Pacer
	written int64 // nothing is read behind it
	spare   int64
	asked   int64              // bytes of the ranges
	runs    []pagecache.Extent // the ranges with the gaps that are read too
}

func (f *fetching) add(off, n int64) {
	f.asked += n
	end := min(off+n, f.written)
	if off < 0 || off >= end {
		return
	}
	if len(f.runs) > 0 {
		last := &f.runs[len(f.runs)-1]
		// The ranges of packed records overlap, because each has the size of the classic encoding.
		if gap := max(off-last.To, 0); off >= last.From && gap <= min(f.spare, maxGap) {
			last.To, f.spare = max(last.To, end), f.spare-gap
			return
		}
	}
	f.runs = append(f.runs, pagecache.Extent{From: off, To: end})
}

// load reads the missing pages, and returns the bytes of those that no other reader was loading.
func (f *fetching) load() (bytes int64) {
	if compressed := f.segment.openedCompressed(); compressed != nil {
		return f.expand(compressed)
	}
	m := f.segment.mapped()
	file, err := f.segment.open()
	if m == nil || err != nil {
		return f.asked
	}
	missing := f.missing(m)
	return f.segment.loadMissing(m, missing, f.cache, func() {
		f.pacer.Read(missing, func(pages []pagecache.Extent) int64 { return m.Load(file, pages) })
	})
}

// loadMissing calls load, which reads missing pages. It adds those that no other reader is loading to a cache, and returns their bytes.
func (s *segment) loadMissing(m *pagecache.Map, missing []pagecache.Extent, cache *cachePart, load func()) (bytes int64) {
	var own []cachedRange
	for _, run := range missing {
		for _, e := range m.Claim(run) {
			own, bytes = append(own, cachedRange{s, e}), bytes+e.To-e.From
		}
	}
	cache.add(own...) // first, so that the read takes the memory of evicted pages
	load()
	for _, r := range own {
		m.Unclaim(r.Extent)
	}
	return bytes
}

// loadBases reads the bases of the packed records among the ranges [first, end), which are loaded, as far as those bases are missing.
func (f *fetching) loadBases(first, end int, at func(i int) (message.Position, int)) (bytes int64) {
	m, loaded := f.segment.view.Load(), f.runs
	if m == nil || len(loaded) == 0 {
		return 0
	}
	f.runs, f.spare = nil, 0
	m.Read(func(mem []byte) {
		for i := first; i < end; i++ {
			pos, _ := at(i)
			off := int64(pos - f.segment.start)
			for len(loaded) > 1 && off >= loaded[0].To {
				loaded = loaded[1:]
			}
			if run := loaded[0]; off >= run.From && off < min(run.To, run.From+packed.MaxDistance) {
				if base := off - int64(packed.Distance(mem[off:])); base < run.From {
					f.add(base, run.From-base)
				}
			}
		}
	})
	if len(f.runs) == 0 {
		return 0
	}
	return f.load()
}

// expand puts the blocks of the runs into the cache. It returns their expanded size, so that a reader pays for the processor too.
func (f *fetching) expand(file *compressedFile) (bytes int64) {
	for _, run := range f.runs {
		for number := run.From / blockBytes; number*blockBytes < run.To; number++ {
			if _, cached, _ := file.block(number); !cached {
				bytes += blockBytes
			}
		}
	}
	return bytes
}

// missing lists the pages to read. The read-ahead is as long as the last run and what is cached right before its first missing page, so it
// doubles with each step of a sequential reader, and stays small for others.
func (f *fetching) missing(m *pagecache.Map) (pages []pagecache.Extent) {
	for i, run := range f.runs {
		absent := m.Absent(run)
		pages = append(pages, absent...)
		if i < len(f.runs)-1 || len(absent) == 0 {
			continue
		}
		cachedFrom := max(absent[0].From-f.spare, 0)
		if before := m.Absent(pagecache.Extent{From: cachedFrom, To: absent[0].From}); len(before) > 0 {
			cachedFrom = before[len(before)-1].To
		}
		ahead := min(run.To-min(run.From, cachedFrom), f.spare, f.written-run.To)
		f.spare -= ahead
		pages = append(pages[:len(pages)-len(absent)], m.Absent(pagecache.Extent{From: run.From, To: run.To + ahead})...)
	}
	return pages
}
