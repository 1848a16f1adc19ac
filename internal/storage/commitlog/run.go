package commitlog

import (
	"bytes"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// Run is a sequence of adjacent records, whose stored bytes can be sent to a client unchanged.
type Run struct {
	First, Count int // among those that FindRun was given
	Position     message.Position
	Bytes        int
}

// FindRun returns the first run among n ascending records, of which at gives the position and the classic size. It begins with a classic
// record, and may have members if the client reads a [packed.Stream]. Count is 0 if the records have none in memory. Any goroutine may call
// it.
func (l *Log) FindRun(n int, at func(i int) (message.Position, int), members bool) (run Run) {
	if l.Damaged() != nil {
		return run
	}
	from, _ := at(0)
	last, size := at(n - 1)
	l.view(from, last+message.Position(size), func(mem []byte) {
		var m packed.Measurer
		base := message.Position(0)
		for i := range n {
			if i%prefetched == 0 {
				prefetchHeads(mem, from, i, min(i+prefetched, n), at)
			}
			pos, size := at(i)
			if int(pos-from) >= len(mem) || run.Count > 0 && pos != run.Position+message.Position(run.Bytes) {
				return
			}
			stored, before := mem[pos-from:], m.Classic
			switch member := packed.IsMember(stored); {
			case member && run.Count == 0:
				continue
			case member && (!members || pos-message.Position(packed.Distance(stored)) != base), !m.Next(stored), m.Classic-before != size:
				return
			case !member:
				base = pos
				if run.Count == 0 {
					run.First, run.Position = i, pos
				}
			}
			run.Count, run.Bytes = m.Records, m.Stored
		}
	})
	return run
}

// prefetchHeads has the processor load the first bytes of the records with the numbers [first, end), as far as they begin in mem.
func prefetchHeads(mem []byte, origin message.Position, first, end int, at func(i int) (message.Position, int)) {
	const headBytes = 24 // of a usual member
	var space [prefetched]pagecache.Extent
	heads := space[:0]
	for i := first; i < end; i++ {
		if pos, _ := at(i); int(pos-origin) < len(mem) {
			heads = append(heads, pagecache.Extent{From: int64(pos), To: int64(pos) + headBytes})
		}
	}
	pagecache.Prefetch(mem, int64(origin), heads)
}

// view calls read with the beginning of a range, as far as that lies in the mapped ring or in the page cache of one segment; or not at all.
func (l *Log) view(from, to message.Position, read func(mem []byte)) {
	if !l.ring.view(from, to, read) {
		l.viewCached(from, to, read)
	}
}

// viewCached is view without the ring.
func (l *Log) viewCached(from, to message.Position, read func(mem []byte)) {
	if l.readable(from, 1) != nil {
		return
	}
	s, err := l.pin(from)
	if err != nil {
		return
	}
	defer func() { _ = s.release() }() // nothing was written
	begin, end := int64(from-s.start), int64(min(to, s.end(), l.Written())-s.start)
	if begin < end {
		if m := s.residentMap(begin, end-begin); m != nil {
			m.Read(func(mem []byte) { read(mem[begin:end]) })
		}
	}
}

// AppendRun appends the bytes of a run, if they are in memory and intact. Any goroutine may call it.
func (l *Log) AppendRun(dst []byte, r Run) (_ []byte, ok bool) {
	dst, err := l.readAll(dst, r.Position, r.Bytes, l.readResident)
	return dst, err == nil
}

// A Loan is a range of committed bytes in a segment file. The file stays open until Close, even if retention deletes it. One goroutine at
// a time may use it.
type Loan struct {
	log          *Log
	segment      *segment
	fd           int
	offset, size int64
	verified     time.Time // when the page cache was seen to have the right bytes
}

// loanTrust is how long verified pages are assumed to stay in the page cache, so that they cannot have come from the disk again.
const loanTrust = 100 * time.Millisecond

// Lend lets the kernel send bytes of one frame from the page cache. It returns nil unless they are there and verified. Any goroutine may call it.
func (l *Log) Lend(pos message.Position, n int) *Loan {
	s, err := l.pin(pos)
	if err != nil {
		return nil
	}
	loan := &Loan{log: l, segment: s, offset: int64(pos - s.start), size: int64(n)}
	f, err := s.open()
	if err != nil || pos+message.Position(n) > min(s.end(), l.Written()) || !loan.Resident() {
		loan.Close()
		return nil
	}
	loan.fd = int(f.Fd())
	return loan
}

// Range says where the bytes are.
func (o *Loan) Range() (fd int, offset, size int64) { return o.fd, o.offset, o.size }

// Resident reports whether the page cache has the right bytes, or had them a moment ago.
func (o *Loan) Resident() bool {
	m := o.segment.residentMap(o.offset, o.size)
	if m == nil || time.Since(o.verified) < loanTrust {
		return m != nil
	}
	intact := false
	m.Read(func(mem []byte) {
		start := o.segment.start
		v := verifiedMemory{log: o.log, mem: mem[:min(o.segment.end(), max(o.log.Written(), start+message.Position(o.offset+o.size)))-start], origin: int64(start)}
		intact = v.covers(int(o.offset), int(o.size))
	})
	if intact {
		o.verified = time.Now()
	}
	return intact
}

// Load reads the bytes into the page cache again, and verifies them. It waits for the disk. After an error they must not be sent.
func (o *Loan) Load() error {
	pos := o.segment.start + message.Position(o.offset)
	b := make([]byte, o.size)
	return AwaitRepairs(func() error {
		o.log.Fetch(1, func(int) (message.Position, int) { return pos, len(b) }, 0)
		if err := o.segment.readAt(b, o.offset); err != nil || o.Resident() { // also if retention has deleted the segment
			return err
		}
		original, err := o.log.Read(nil, pos, len(b))
		if err == nil && !bytes.Equal(b, original) { // the ring has them
			err = o.log.suspect(pos)
		}
		return err
	})
}

// Close ends the loan.
func (o *Loan) Close() { _ = o.segment.release() } // nothing was written
