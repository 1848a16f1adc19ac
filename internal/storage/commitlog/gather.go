package commitlog

import (
	"math"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// maxSpan is how far apart records may lie for the page cache to be asked about all of them at once.
const maxSpan = 4 << 20

// Gather appends verified records in the classic encoding, fastest in ascending order, as far as they are in memory: in the ring, or in the page
// cache. Each extent is a position and a classic size. Gather is false, and dst is as it was, when any record would need the disk or is
// damaged. It asks the page cache once for neighbours, not once for each. Any goroutine may call it.
func (l *Log) Gather(dst []byte, records []pagecache.Extent) ([]byte, bool) {
	if l.Damaged() != nil {
		for _, r := range records {
			if l.IsDamagedRecord(message.Position(r.From)) {
				return dst, false
			}
		}
	}
	for start, n := len(dst), 0; len(records) > 0; records = records[n:] {
		if dst, n = l.ring.gather(dst, records); n > 0 {
			continue
		}
		if dst, n = l.gatherSegment(dst, records); n > 0 {
			continue
		}
		if dst, n = l.gatherBlock(dst, records); n > 0 {
			continue
		}
		var err error // the rest is for frames that have to be verified first, and for systems without maps
		if dst, err = l.readRecord(dst, message.Position(records[0].From), int(records[0].To-records[0].From), l.readResident); err != nil {
			return dst[:start], false
		}
		n = 1
	}
	return dst, true
}

// gather appends the first records, as far as a mapped ring has them, and returns their number. One pin does for all. Any goroutine may
// call it.
func (r *ring) gather(dst []byte, records []pagecache.Extent) (out []byte, n int) {
	low := max(records[0].From-packed.MaxDistance, r.low.Load())
	out = dst
	if records[0].From >= low {
		r.view(message.Position(low), math.MaxInt64, func(mem []byte) {
			for n < len(records) && records[n].From >= low && records[n].From < low+int64(len(mem)) {
				n++
			}
			out, n = appendRecords(dst, mem, low, records[:n], nil)
		})
	}
	return out, n
}

// gatherSegment appends the first records, as far as they ascend in one mapped segment and are in the page cache, and returns their number.
func (l *Log) gatherSegment(dst []byte, records []pagecache.Extent) (out []byte, n int) {
	first := message.Position(records[0].From)
	if l.readable(first, 1) != nil {
		return dst, 0
	}
	s, err := l.pin(first)
	if err != nil {
		return dst, 0
	}
	defer func() {
		if s.release() != nil {
			out, n = dst, 0
		}
	}()
	start, end, m := int64(s.start), int64(min(s.end(), l.Written())), s.mapped()
	if m == nil || int64(first) >= end {
		return dst, 0
	}
	for n = 1; n < len(records) && records[n].From > records[n-1].From && records[n].From < min(end, int64(first)+maxSpan); {
		n++
	}
	records = records[:n]
	if !m.ResidentAll(start, end, records) {
		return dst, 0
	}
	read := func(mem []byte) {
		v := verifiedMemory{log: l, mem: mem[:end-start], origin: start}
		usable := func(at, size int) bool { return m.Resident(int64(at), int64(size), 0) && v.covers(at, size) }
		out, n = appendRecords(dst, v.mem, start, records[:v.records(records)], usable)
	}
	if !m.Read(read) {
		return dst, 0
	}
	return out, n
}

// gatherBlock appends the first records, as far as they lie with their bases in one cached block of a compressed segment, and returns their number.
func (l *Log) gatherBlock(dst []byte, records []pagecache.Extent) (out []byte, n int) {
	s, err := l.pin(message.Position(records[0].From))
	if err != nil {
		return dst, 0
	}
	defer func() { _ = s.release() }() // nothing was written
	f, number := s.openedCompressed(), (records[0].From-int64(s.start))/blockBytes
	if f == nil {
		return dst, 0
	}
	block, _ := f.cache.Get(blockKey{f, number})
	origin := int64(s.start) + number*blockBytes
	for n < len(records) && records[n].From >= records[max(n-1, 0)].From && records[n].To <= origin+int64(len(block)) {
		n++
	}
	v := verifiedMemory{log: l, mem: block, origin: origin}
	return appendRecords(dst, block, origin, records[:v.records(records[:n])], v.covers)
}

// prefetched is how many records the processor is made to load before they are copied. One by one, it would wait for the memory at each.
const prefetched = 32

// appendRecords appends the first records that begin in mem, which lies at a position, as far as they can be read there, and returns their
// number. usable, unless it is nil, reports whether a base is in memory and intact.
func appendRecords(dst, mem []byte, origin int64, records []pagecache.Extent, usable func(at, size int) bool) (out []byte, n int) {
	var expander packed.Expander
	from, to, base := 0, 0, -1 // classic neighbours are copied in one piece
	for ; n < len(records); n++ {
		if n%prefetched == 0 {
			pagecache.Prefetch(mem, origin, records[n:min(n+prefetched, len(records))])
		}
		at, end := int(records[n].From-origin), int(records[n].To-origin)
		if !packed.IsMember(mem[at:]) {
			if end > len(mem) {
				break
			}
			if at != to {
				dst, from = append(dst, mem[from:to]...), at
			}
			to = end
			continue
		}
		dst, from = append(dst, mem[from:to]...), to
		if next := at - packed.Distance(mem[at:]); next != base && usable != nil {
			if base = next; base < 0 || !baseIsUsable(mem, base, at, usable) {
				break
			}
		}
		expanded, _ := expander.Expand(dst, mem, at)
		if len(expanded)-len(dst) != end-at { // readRecord sees to it
			break
		}
		dst = expanded
	}
	return append(dst, mem[from:to]...), n
}

func baseIsUsable(mem []byte, base, member int, usable func(at, size int) bool) bool {
	if !usable(base, sizeBytes) {
		return false
	}
	size, err := message.RecordSize(mem[base:member])
	return err == nil && usable(base, size)
}
