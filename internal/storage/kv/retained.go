package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/metaqio/metaq/message"
)

// Retained records outlive the log in bulk. Unlike kept records they are sorted by their owner, so one range deletion releases any number of them,
// and no other owner's records are rewritten for it. The keys are part of the on-disk format:
//
//	00 'h' owner u64, position u64  → the record
//	00 'g' owner u64, position u64  → the record alone was released since the last copy
//	00 's' owner u64                → u64: the records before this position are released, and their space is worth a compaction
var (
	retainedPrefix = []byte{0, 'h'}
	removedPrefix  = []byte{0, 'g'}
	reclaimPrefix  = []byte{0, 's'}
)

// AllPositions lies behind every record.
const AllPositions message.Position = math.MaxInt64

// A released range is compacted at once if it has an eighth of its owner's bytes, within these bounds. The engine gets to smaller ones by itself.
const leastReclaimed, mostUnreclaimed = 256 << 10, 16 << 20

func ownerKey(prefix []byte, owner uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 18), prefix...), owner)
}

func recordKey(prefix []byte, owner uint64, pos message.Position) []byte {
	return binary.BigEndian.AppendUint64(ownerKey(prefix, owner), uint64(pos))
}

// RetainedKey is the key of a retained record.
func RetainedKey(owner uint64, pos message.Position) []byte {
	return recordKey(retainedPrefix, owner, pos)
}

// parseRecordKey takes missing bytes for zeros, since keys may come from a backup.
func parseRecordKey(key []byte) (owner uint64, pos message.Position) {
	var whole [18]byte
	copy(whole[:], key)
	return binary.BigEndian.Uint64(whole[2:]), message.Position(binary.BigEndian.Uint64(whole[10:]))
}

// owners are those that may have records. A reader knows only a position, and tries the owner that was read last first.
type owners struct {
	mu   sync.Mutex // held while the list is replaced
	list atomic.Pointer[[]uint64]
}

func (o *owners) all() []uint64 {
	if list := o.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (o *owners) moveToFront(owner uint64) {
	if list := o.all(); len(list) > 0 && list[0] == owner {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(o.all()), func(other uint64) bool { return other == owner })
	o.list.Store(new(slices.Insert(others, 0, owner)))
}

// loadOwners must not run beside [Batch.Retain].
func (s *Store) loadOwners() error {
	var list []uint64
	if err := s.eachOwner(func(owner uint64, _ message.Position) { list = append(list, owner) }); err != nil {
		return err
	}
	o := &s.state.owners
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list.Store(&list)
	return nil
}

// eachOwner calls f with each owner that has records, and the position of its first one.
func (r Reader) eachOwner(f func(owner uint64, first message.Position)) error {
	for from := retainedPrefix; ; {
		var next []byte
		err := r.Scan(from, PrefixEnd(retainedPrefix), func(key, _ []byte) bool {
			owner, first := parseRecordKey(key)
			next = PrefixEnd(ownerKey(retainedPrefix, owner))
			f(owner, first)
			return false
		})
		from = next
		if err != nil || next == nil {
			return err
		}
	}
}

// Retain stores a record of the log for an owner.
func (b *Batch) Retain(owner uint64, pos message.Position, record []byte) {
	if b.owners == nil {
		b.owners = map[uint64]bool{}
	}
	if !b.owners[owner] {
		b.owners[owner] = true
		b.store.state.owners.moveToFront(owner)
	}
	b.Set(RetainedKey(owner, pos), record)
}

// SetImported is Set for a key of another store, which may be that of a retained record.
func (b *Batch) SetImported(key, value []byte) {
	if !bytes.HasPrefix(key, retainedPrefix) {
		b.Set(key, value)
		return
	}
	owner, pos := parseRecordKey(key)
	b.Retain(owner, pos, value)
}

// Retains reports whether an owner may have records.
func (s *Store) Retains(owner uint64) bool { return slices.Contains(s.state.owners.all(), owner) }

// Retained appends the record that was at a position of the log to dst, if any owner has it.
func (s *Store) Retained(dst []byte, pos message.Position) (record []byte, found bool, err error) {
	for _, owner := range s.state.owners.all() {
		err = s.Get(RetainedKey(owner, pos), func(b []byte) error {
			dst, found = append(dst, b...), true
			s.state.owners.moveToFront(owner)
			return nil
		})
		if found || err != nil {
			break
		}
	}
	return dst, found, err
}

// EachRetained calls f with the records between two positions, by owner and then by position, until it returns false. They are valid until it returns.
func (r Reader) EachRetained(from, to message.Position, f func(owner uint64, pos message.Position, record []byte) (more bool)) error {
	var list []uint64
	err, more := r.eachOwner(func(owner uint64, _ message.Position) { list = append(list, owner) }), from < to
	for i := 0; i < len(list) && err == nil && more; i++ {
		err = r.Scan(RetainedKey(list[i], from), RetainedKey(list[i], to), func(key, record []byte) bool {
			owner, pos := parseRecordKey(key)
			more = f(owner, pos, record)
			return more
		})
	}
	return err
}

// RetainedBytes is what an owner's records take on the disk; 0 if that cannot be read.
func (s *Store) RetainedBytes(owner uint64) int64 { return s.bytesBefore(owner, AllPositions) }

func (s *Store) bytesBefore(owner uint64, before message.Position) int64 {
	n, _ := pebbleDB(s).EstimateDiskUsage(RetainedKey(owner, 0), RetainedKey(owner, before)) // whoever reads the records gets the error
	return int64(n)
}

// ReleaseOne releases one record of an owner.
func (b *Batch) ReleaseOne(owner uint64, pos message.Position) {
	b.Delete(RetainedKey(owner, pos))
	b.Set(recordKey(removedPrefix, owner, pos), nil)
}

// ReleaseBefore releases an owner's records before a position.
func (b *Batch) ReleaseBefore(owner uint64, before message.Position) {
	if before <= 0 || !b.store.Retains(owner) {
		return
	}
	b.DeleteRange(RetainedKey(owner, 0), RetainedKey(owner, before))
	all, released := b.store.RetainedBytes(owner), b.store.bytesBefore(owner, before)
	if released == all || released >= min(max(all/8, leastReclaimed), mostUnreclaimed) {
		b.Set(ownerKey(reclaimPrefix, owner), binary.BigEndian.AppendUint64(nil, uint64(before)))
	}
}

// FollowReleases releases in a copy what the store that it was copied from has released.
func (b *Batch) FollowReleases(original Reader) error {
	firsts := map[uint64]message.Position{}
	if err := original.eachOwner(func(owner uint64, first message.Position) { firsts[owner] = first }); err != nil {
		return err
	}
	err := b.store.eachOwner(func(owner uint64, first message.Position) {
		if live, ok := firsts[owner]; !ok {
			b.ReleaseBefore(owner, AllPositions)
		} else if live > first {
			b.ReleaseBefore(owner, live)
		}
	})
	if err != nil {
		return err
	}
	return original.Scan(removedPrefix, PrefixEnd(removedPrefix), func(key, _ []byte) bool {
		b.Delete(RetainedKey(parseRecordKey(key)))
		return true
	})
}

// ForgetRemoved deletes a snapshot's release markers from [Batch.ReleaseOne] after a copy has applied them, and reports whether there were
// any.
func (b *Batch) ForgetRemoved(snapshot Reader) (found bool, err error) {
	err = snapshot.Scan(removedPrefix, PrefixEnd(removedPrefix), func(key, _ []byte) bool {
		b.Delete(key)
		found = true
		return true
	})
	return found, err
}

// Reclaimable reports whether [Store.Reclaim] has something to do.
func (s *Store) Reclaimable() (is bool) {
	_ = s.Scan(reclaimPrefix, PrefixEnd(reclaimPrefix), func(_, _ []byte) bool { is = true; return false }) // it is asked again after the next checkpoint
	return is
}

// Reclaim frees the disk space of released ranges. It must not run beside batches that retain or release.
func (s *Store) Reclaim() error {
	var ranges [][2][]byte
	err := s.Scan(reclaimPrefix, PrefixEnd(reclaimPrefix), func(key, value []byte) bool {
		owner, before := parseRecordKey(slices.Concat(key, value))
		ranges = append(ranges, [2][]byte{RetainedKey(owner, 0), RetainedKey(owner, max(before, 1))})
		return true
	})
	if err != nil || len(ranges) == 0 {
		return err
	}
	for _, r := range ranges {
		if err := s.compact(r[0], r[1]); err != nil {
			return fmt.Errorf("compact released records: %w", err)
		}
	}
	b := s.NewBatch()
	b.DeleteRange(reclaimPrefix, PrefixEnd(reclaimPrefix))
	if err := s.commit(b); err != nil {
		return err
	}
	return s.loadOwners()
}

// compression is off for index chunks, which do not compress: trying costs an eighth of a pipelined send. Retained records do.
func (s *state) compression() pebble.DBCompressionSettings {
	if len(s.owners.all()) > 0 {
		return pebble.DBCompressionFastest
	}
	return pebble.DBCompressionNone
}
