package shard

import (
	"errors"
	"fmt"
	"math"
	"sort"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Retention takes whole segments. The few records in them that views still need are copied into the store first, where
// they are found by the position that they had: nothing that refers to them changes, here or at a client. Each replica
// does that for itself, and a crash in the middle means that it is done again.

// Copying is done in steps, since the next checkpoint waits for it: as many segments as have about keepStep bytes of such
// records together, one at least. The batches of a step have about keepBatch bytes.
const (
	keepStep   = 256 << 20
	keepBatch  = 4 << 20
	keepAround = 64 << 10 // what the store writes around them
	// retainSegments bounds the segments of a step while a [Retainer] has records, since each step reads the index of all its segments.
	retainSegments = 8
)

// LatePinner is a [Pinner] that may begin to need old records at any time. The store does not list such records until the next checkpoint.
type LatePinner interface {
	Pinner
	// Taken is a position before which there is no record that the view has come to need since the last checkpoint that is on the disk. It is called
	// under the state lock, shared.
	Taken() message.Position
}

// needed is what views need of the segments that retention gave up.
type needed struct {
	starts []message.Position // of the segments, and of the one behind them
	bytes  []int64            // of records in each
}

func (n *needed) add(pos message.Position, size int32) error {
	n.bytes[n.segment(pos)] += int64(size)
	return nil
}

// segment is the number of the one that has a position.
func (n *needed) segment(pos message.Position) int {
	return sort.Search(len(n.starts), func(i int) bool { return n.starts[i] > pos }) - 1
}

// until is up to where records have no more than so many bytes.
func (n *needed) until(bytes int64) message.Position {
	for i, b := range n.bytes {
		if bytes -= b; bytes < 0 {
			return n.starts[i]
		}
	}
	return n.starts[len(n.starts)-1]
}

// eachPinner calls f with each view that may need records between the start of the log and before. f returns the next position from which
// the view may need records.
func (s *Shard) eachPinner(before message.Position, f func(h Pinner) (next message.Position, err error)) error {
	for i, v := range s.opts.Views {
		h, ok := v.(Pinner)
		if !ok || s.checkpoint.needed[i].Load() >= int64(before) {
			continue
		}
		next, err := f(h)
		if err != nil {
			return err
		}
		if _, takes := v.(LatePinner); !takes {
			s.checkpoint.needed[i].Store(int64(next))
		}
	}
	return nil
}

// findNeeded says what views need of the segments before a position, at which one begins.
func (s *Shard) findNeeded(before message.Position) (n needed, err error) {
	start := s.log.Start()
	for _, one := range s.log.Segments() {
		if one.Start <= before {
			n.starts = append(n.starts, one.Start)
		}
	}
	if len(n.starts) < 2 {
		return n, nil // not a whole one
	}
	if len(n.starts) > retainSegments+1 && s.RetainsSince() > 0 {
		n.starts, before = n.starts[:retainSegments+1], n.starts[retainSegments]
	}
	n.bytes = make([]int64, len(n.starts))
	err = s.eachPinner(before, func(h Pinner) (message.Position, error) {
		if err := s.retainedBy(h, start, before, func(_ uint64, pos message.Position, size int32) error { return n.add(pos, size) }); err != nil {
			return 0, err
		}
		any := false
		next, err := h.Needed(s.store.Reader, start, before, func(pos message.Position, size int32) error {
			any = true
			return n.add(pos, size)
		})
		if any {
			return 0, err
		}
		return max(next, before), err // what will be needed lies further on
	})
	return n, err
}

// retainedBy calls [Retainer.Retained], if a view has it.
func (s *Shard) retainedBy(h Pinner, from, to message.Position, f func(owner uint64, pos message.Position, size int32) error) error {
	if r, ok := h.(Retainer); ok {
		return r.Retained(s.store.Reader, from, to, f)
	}
	return nil
}

// RetainsSince is the latest [Retainer.RetainsSince]. A replica that has not applied that entry must not delete segments on its leader's word.
func (s *Shard) RetainsSince() (since message.Position) {
	s.state.RLock()
	defer s.state.RUnlock()
	for _, v := range s.opts.Views {
		if r, ok := v.(Retainer); ok {
			since = max(since, r.RetainsSince())
		}
	}
	return since
}

// keepNeeded copies what views need of the log before a position, and says up to where that is done. It runs when a
// checkpoint has been written, and the next one waits for it: so nothing is copied that was released meanwhile.
func (s *Shard) keepNeeded(n *needed) (message.Position, error) {
	budget := s.copyBudget()
	before := n.until(min(keepStep, budget))
	if before == n.starts[0] {
		if n.bytes[0] > budget {
			s.opts.Log.Warn("old segments stay for now: there is no room for what is still needed of them", "bytes", n.bytes[0], "room", budget)
			return before, nil
		}
		before = n.starts[1]
	}
	if n.until(0) >= before {
		return before, nil
	}
	k := keeper{s: s, needed: n, batch: s.store.NewBatch(), to: before, done: before}
	if u := s.checkpoint.unread; u.Size > 0 && u.Position >= n.starts[0] && u.Position < before {
		k.stays(u)
		if k.done == n.starts[0] { // all of it would be copied again each time
			return k.done, nil
		}
	}
	err := s.eachPinner(before, func(h Pinner) (message.Position, error) {
		_, err := h.Needed(s.store.Reader, n.starts[0], before, func(pos message.Position, size int32) error { return k.keep(noOwner, pos, size) })
		if err == nil {
			err = s.retainedBy(h, n.starts[0], before, k.keep)
		}
		return k.done, err
	})
	if err == nil {
		err = s.flushKept(k.batch, before)
	}
	if errors.Is(err, kv.ErrFull) { // during shutdown the store does not wait for free space, so the segments stay
		return n.starts[0], nil
	}
	s.opts.Log.Info("records of old segments are kept", "records", k.records, "bytes", k.total, "log_will_begin_at", int64(k.done))
	return k.done, err
}

// copyBudget returns how many bytes may be copied into the store before segments are deleted. A larger copy could wait for the very space
// that these segments occupy.
func (s *Shard) copyBudget() int64 {
	total, free := s.DiskSize()
	if total == 0 {
		return math.MaxInt64
	}
	if s.store.Reserved() {
		free += s.reserveBytes()
	}
	return max(free-keepAround, 0) / 2
}

// keeper copies records from the log into the store.
type keeper struct {
	s              *Shard
	needed         *needed
	batch          *kv.Batch
	to             message.Position // everything before is to be kept
	done           message.Position // everything before is; a segment begins here
	record         []byte
	bytes          int // in batch
	records, total int
}

// noOwner is the owner ID of individually kept records, as opposed to retained ones.
const noOwner = 0

func storeRecord(b *kv.Batch, owner uint64, pos message.Position, record []byte) {
	if owner == noOwner {
		b.Keep(pos, record)
	} else {
		b.Retain(owner, pos, record)
	}
}

// eachCopied calls f with the kept and then the retained records between two positions, until it returns false.
func eachCopied(r kv.Reader, from, to message.Position, f func(owner uint64, pos message.Position, record []byte) (more bool)) error {
	more := true
	err := r.EachKept(from, to, func(pos message.Position, record []byte) bool { more = f(noOwner, pos, record); return more })
	if err != nil || !more {
		return err
	}
	return r.EachRetained(from, to, f)
}

func (k *keeper) keep(owner uint64, pos message.Position, size int32) error {
	if pos >= k.done || k.stays(entry.Location{Position: pos, Size: size}) {
		return nil
	}
	if why := checkRecord(k.record, pos); why != nil {
		k.lose(pos, size, why)
		return nil
	}
	storeRecord(k.batch, owner, pos, k.record)
	k.records, k.total, k.bytes = k.records+1, k.total+int(size), k.bytes+int(size)
	if k.bytes < keepBatch {
		return nil
	}
	err := k.s.store.CommitKept(k.batch, k.to)
	k.batch, k.bytes = k.s.store.NewBatch(), 0
	return err
}

// stays reads a record, and reports whether its segment has to stay because it cannot be read now. What no replica has intact reads as
// nothing.
func (k *keeper) stays(at entry.Location) bool {
	var err error
	for wait := 10 * time.Millisecond; ; wait *= 10 { // most such errors are over soon
		k.record, err = k.s.readNeeded(k.record[:0], at)
		if err == nil || errors.Is(err, commitlog.ErrDamaged) || errors.Is(err, commitlog.ErrRepairing) || wait > time.Second {
			break
		}
		<-time.After(wait)
	}
	if err == nil || errors.Is(err, commitlog.ErrDamaged) {
		k.s.checkpoint.unread = entry.Location{}
		return false
	}
	k.s.checkpoint.unread = at
	k.done = min(k.done, k.needed.starts[k.needed.segment(at.Position)])
	k.s.opts.Log.Error("a record that is needed cannot be read now: its segment and those behind it stay, and it is tried again after the next checkpoint",
		"position", int64(at.Position), "error", err)
	return true
}

// checkRecord says why bytes are not the record that was stored at a position.
func checkRecord(b []byte, pos message.Position) error {
	var r message.Record
	if _, err := r.Parse(b); err != nil {
		return err
	}
	if r.Position != pos {
		return fmt.Errorf("it says that it is at %d", r.Position)
	}
	return r.CheckBody()
}

// lose tells what is given up because the disk has damaged it, as far as that can still be read.
func (k *keeper) lose(pos message.Position, size int32, why error) {
	var r message.Record
	at := k.s.log.Segments()[0]
	for _, one := range k.s.log.Segments() {
		if one.Start <= pos {
			at = one
		}
	}
	if b, err := k.s.log.ReadDamaged(pos, int(size)); err == nil {
		if _, err = r.Parse(b); err != nil {
			r = message.Record{}
		}
	}
	k.s.opts.Log.Error("a message that is still needed is damaged on the disk, and lost", "topic", string(r.Topic), "queue", r.QueueID,
		"offset", int64(r.QueueOffset), "position", int64(pos), "file", at.Path, "error", why)
}

// ReadKept appends the record to dst that was at a position in a part of the log that is gone, and that a view needs (see
// [Pinner]). The error of one that was not kept is [commitlog.ErrDropped].
func (s *Shard) ReadKept(dst []byte, pos message.Position) ([]byte, error) {
	dst, found, err := s.store.Kept(dst, pos) // first, because a search among the owners costs more
	if err == nil && !found {
		dst, found, err = s.store.Retained(dst, pos)
	}
	if err == nil && !found {
		err = fmt.Errorf("%w: position %d, the start is %d", commitlog.ErrDropped, pos, s.log.Start())
	}
	return dst, err
}
