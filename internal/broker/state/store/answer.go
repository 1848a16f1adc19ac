package store

import (
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const (
	// minRun is the size from which it pays to check whether records are adjacent in the log.
	minRun = 2 << 10
	// minLoan is the size from which sending a file range with a separate system call is cheaper than copying the bytes.
	minLoan = 32 << 10
	// maxPackedSize is about the classic size of the largest usual member.
	maxPackedSize = 1536
)

// Answer describes the forms in which a connection accepts records, besides copies in the classic encoding.
type Answer struct {
	Members  bool // packed records, see [packed.Stream]
	Lends    bool // ranges of files
	Overflow bool // properties in front of a body, see [overflow.Split]

	Loans []IndexedLoan // the result; their receiver has to close them
}

// IndexedLoan is a borrowed file range, with the index in the response's bytes at which the range is inserted.
type IndexedLoan struct {
	*commitlog.Loan
	At int
}

// AppendAnswer is like AppendRecords without disk reads, but leaves adjacent records in their stored form as far as the connection allows.
// The first record is always appended, in the classic encoding.
func (s *Store) AppendAnswer(dst []byte, entries []queue.Entry, a *Answer) ([]byte, error) {
	log, out, ok := s.Shard.Log(), dst, true
	if !a.Overflow && (a.Members || a.Lends) && mayOverflow(log, entries) {
		a.Members, a.Lends = false, false // the connection has to change the records
	}
	done := 0 // entries before it are appended
	for i := 0; i < len(entries) && ok; {
		if !a.Members && entries[i].Size <= maxPackedSize { // the usual case for RocketMQ's clients
			i++
			continue
		}
		n := a.neighbours(entries[i:])
		some := entries[i : i+max(n, 1)]
		var run commitlog.Run
		if n > 0 {
			run = log.FindRun(n, func(k int) (message.Position, int) { return some[k].Position, int(some[k].Size) }, a.Members)
		}
		if run.Count == 0 {
			i += len(some)
			continue
		}
		if out, ok = gather(log, out, entries[done:i+run.First]); ok {
			out, ok = a.appendRun(log, out, run, int(some[run.First].Size), len(out) == len(dst))
		}
		i += run.First + run.Count
		done = i
	}
	if ok {
		out, ok = gather(log, out, entries[done:])
	}
	if !ok {
		for _, loan := range a.Loans {
			loan.Close()
		}
		a.Loans = nil
		return dst, ErrCold
	}
	return out, nil
}

// mayOverflow reads the head of each record that is large enough to have properties in its body.
func mayOverflow(log *commitlog.Log, entries []queue.Entry) bool {
	var head []byte
	for _, e := range entries {
		if e.Size <= overflow.MinBytes {
			continue
		}
		var ok bool
		if head, ok = log.AppendRun(head[:0], commitlog.Run{Position: e.Position, Bytes: overflow.ProbeBytes}); !ok || overflow.MayHave(head) {
			return true
		}
	}
	return false
}

// neighbours returns how many of the first entries may be adjacent in the log, or 0 if reading them as one run would gain nothing.
func (a *Answer) neighbours(entries []queue.Entry) (n int) {
	bytes := int(entries[0].Size)
	if !a.Members && !a.Lends {
		return 0
	}
	for n = 1; n < len(entries); n++ {
		if step := entries[n].Position - entries[n-1].Position; step <= 0 || step > message.Position(entries[n-1].Size) {
			break
		}
		bytes += int(entries[n].Size)
	}
	if bytes < minLoan && (!a.Members || n == 1 || bytes < minRun) {
		return 0
	}
	return n
}

// appendRun appends or lends a run whose first record has a size.
func (a *Answer) appendRun(log *commitlog.Log, dst []byte, run commitlog.Run, size int, begins bool) (_ []byte, ok bool) {
	if !begins {
		size = 0
	}
	if a.Lends && run.Bytes-size >= minLoan {
		if loan := log.Lend(run.Position+message.Position(size), run.Bytes-size); loan != nil {
			a.Loans, run.Bytes = append(a.Loans, IndexedLoan{loan, len(dst) + size}), size
		}
	}
	if run.Bytes == 0 {
		return dst, true
	}
	return log.AppendRun(dst, run)
}
