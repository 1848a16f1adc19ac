package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// AppendRecords appends the records of entries. Hot reads take only what is in
// memory or in the page cache, and answer ErrCold for anything else. Others are charged to the server's account of disk reads,
// and wait a while for the repair of damage.
func (s *Store) AppendRecords(dst []byte, entries []queue.Entry, hot bool) ([]byte, error) {
	return s.AppendRecordsIn(nil, dst, entries, hot)
}

// AppendRecordsIn is like AppendRecords, but charges the disk reads to permit, unless that is nil.
func (s *Store) AppendRecordsIn(permit *diskbudget.Permit, dst []byte, entries []queue.Entry, hot bool) ([]byte, error) {
	start := len(dst)
	log := s.Shard.Log()
	dst, ok := gather(log, dst, entries)
	if ok {
		return dst, nil
	}
	if entries[0].Position < log.Start() {
		var n int
		dst, n = s.Archived.AppendCached(dst, entries)
		if entries = entries[n:]; len(entries) == 0 {
			return dst, nil
		}
	}
	if hot {
		return dst[:start], ErrCold
	}
	s.Load(permit, entries)
	if dst, ok = gather(log, dst, entries); ok {
		return dst, nil
	}
	for _, e := range entries {
		var out []byte
		err := commitlog.AwaitRepairs(func() (err error) {
			out, err = log.ReadRecord(dst, e.Position, int(e.Size))
			return err
		})
		if errors.Is(err, commitlog.ErrDropped) {
			out, err = s.readDropped(permit, dst, e)
		}
		if err != nil {
			return dst[:start], fmt.Errorf("read records: %w", err)
		}
		dst = out
	}
	return dst, nil
}

// gather appends the records of entries if all are in memory. Otherwise dst is as it was.
func gather(log *commitlog.Log, dst []byte, entries []queue.Entry) (out []byte, ok bool) {
	var space [64]pagecache.Extent
	for out = dst; len(entries) > 0; {
		n := min(len(entries), len(space))
		for i := range entries[:n] {
			space[i].From = int64(entries[i].Position)
			space[i].To = space[i].From + int64(entries[i].Size)
		}
		entries = entries[n:]
		if out, ok = log.Gather(out, space[:n]); !ok {
			return dst, false
		}
	}
	return out, true
}

// serverReadAhead is the read-ahead size for a read without a permit. It is Linux's default.
const serverReadAhead = 128 << 10

// Load reads the pages of records into the page cache, and charges the budget with what has come from the disk. permit may be nil.
func (s *Store) Load(permit *diskbudget.Permit, entries []queue.Entry) {
	at := func(i int) (message.Position, int) { return entries[i].Position, int(entries[i].Size) }
	if permit == nil {
		s.Budget.Charge(s.Shard.Log().FetchRecords(len(entries), at, serverReadAhead))
	} else {
		permit.Charge(s.Shard.Log().FetchRecords(len(entries), at, permit.Allowance()))
	}
}

// Record reads one record and parses it. [commitlog.ErrDamaged] says that the log has lost it.
func (s *Store) Record(e queue.Entry) (message.Record, error) {
	var r message.Record
	if e.Size == 0 {
		return r, fmt.Errorf("record of offset %d: %w", e.Offset, commitlog.ErrDamaged)
	}
	raw, err := s.AppendRecords(nil, []queue.Entry{e}, false)
	if err != nil {
		return r, err
	}
	if _, err := r.Parse(raw); err != nil {
		return r, fmt.Errorf("record at %d: %w", e.Position, err)
	}
	return r, nil
}

// RecordAt reads the record that begins at a position, as clients name it; a
// position that is not one is an error. So is that of a message which no consumer may get because of a transaction.
func (s *Store) RecordAt(pos message.Position) ([]byte, message.Record, error) {
	raw, r, err := s.rawRecordAt(pos)
	if err == nil && (s.Transactions.Hides(&r) || object.IsPlaceholder(&r)) {
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "the message at the offset %d is aborted, or waits for the end of a transaction", pos)
	}
	return raw, r, err
}

// Holds reports whether a record's queue still has it. The log keeps a record after a purge, compaction or the deletion of its topic.
func (s *Store) Holds(r *message.Record) (bool, error) {
	w, ok := s.Window(string(r.Topic), r.QueueID)
	if !ok || r.QueueOffset < w.Low || r.QueueOffset >= w.High {
		return false, nil
	}
	found, err := s.RawEntries(w.Queue, r.QueueOffset, make([]queue.Entry, 1))
	return len(found) > 0 && found[0].Position == r.Position && found[0].Size > 0, err
}

// KeepsWaitingMessages reports whether a topic has the records of delayed or half messages, which stay after their delivery.
func KeepsWaitingMessages(topic string) bool {
	return topic == message.TopicTimer || topic == message.TopicSchedule || topic == message.TopicHalf
}

// HeldRecordAt is RecordAt for a message that its queue still has.
func (s *Store) HeldRecordAt(pos message.Position) ([]byte, message.Record, error) {
	raw, r, err := s.RecordAt(pos)
	if err != nil {
		return nil, r, err
	}
	if held, err := s.Holds(&r); !held {
		return nil, message.Record{}, unreadableError(pos, cmp.Or(err, commitlog.ErrDropped))
	}
	return raw, r, nil
}

func (s *Store) rawRecordAt(pos message.Position) ([]byte, message.Record, error) {
	log := s.Shard.Log()
	if pos < log.Start() && pos >= 0 {
		var r message.Record
		raw, err := s.readDropped(nil, nil, queue.Entry{Position: pos, Size: wholeRecord})
		if err == nil {
			_, err = r.Parse(raw)
		}
		if err != nil {
			return nil, r, unreadableError(pos, err)
		}
		return raw, r, nil
	}
	if pos < log.Start() || pos >= s.Shard.Applied() {
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "can not find message by the offset, %d", pos)
	}
	head, err := s.AppendRecords(nil, []queue.Entry{{Position: pos, Size: 4}}, false)
	if errors.Is(err, commitlog.ErrDamaged) {
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "the message at the offset %d is lost: the disk has damaged it", pos)
	}
	if errors.Is(err, packed.ErrMalformed) {
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "can not find message by the offset, %d", pos)
	}
	if err != nil {
		return nil, message.Record{}, unreadableError(pos, err)
	}
	size := int32(binary.BigEndian.Uint32(head))
	if size <= 0 || size > maxRecord {
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "can not find message by the offset, %d", pos)
	}
	var r message.Record
	raw, err := s.AppendRecords(nil, []queue.Entry{{Position: pos, Size: size}}, false)
	if err != nil && !errors.Is(err, commitlog.ErrBeyondTail) {
		return nil, message.Record{}, unreadableError(pos, err)
	}
	if _, err = r.Parse(raw); err != nil || r.Position != pos {
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "can not find message by the offset, %d", pos)
	}
	return raw, r, nil
}

// maxRecord is more than any record has: a frame of the classic protocol is not longer.
const maxRecord = 32 << 20

// Entries is RawEntries for messages that a client may get: see [queue.Queue.Committed].
func (s *Store) Entries(in *queue.Queue, from message.QueueOffset, dst []queue.Entry) ([]queue.Entry, error) {
	found, err := s.RawEntries(in, from, dst)
	found, _ = in.Committed(found)
	return found, err
}

// RawEntries reads index entries from memory, the store or the archive: some of those from an offset on, or none if there is none.
// They include the messages of open and aborted transactions.
func (s *Store) RawEntries(in *queue.Queue, from message.QueueOffset, dst []queue.Entry) ([]queue.Entry, error) {
	return s.RawEntriesIn(nil, in, from, dst)
}

// RawEntriesIn is like RawEntries, for a reader that has a disk read permit.
func (s *Store) RawEntriesIn(permit *diskbudget.Permit, in *queue.Queue, from message.QueueOffset, dst []queue.Entry) ([]queue.Entry, error) {
	for {
		s.Shard.RLock()
		n, err := in.Read(from, dst)
		stored := in.Stored()
		s.Shard.RUnlock()
		if err == nil {
			return dst[:n], nil
		}
		n, err = s.ReadStored(permit, stored, from, dst, false)
		switch indexed := in.Indexed(); {
		case err != nil || n > 0:
			return dst[:n], err
		case in.Sparse():
			from = stored.End()
		case from < indexed && in.Archived():
			from = indexed
		default:
			return dst[:0], nil
		}
	}
}

// Limits of a list of transactions or of delayed messages: the messages themselves have to be read for it.
const (
	MaxListed      = 1000
	MaxListedBytes = 16 << 20
)
