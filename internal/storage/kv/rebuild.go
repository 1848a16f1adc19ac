package kv

import (
	"encoding/binary"

	"github.com/metaqio/metaq/message"
)

// Keys of the store itself that are about making it anew (part of the on-disk format):
//
//	00 'f'               → it is being made, and is not to be believed before that is done
//	00 'r' position u64  → the record that was kept for this position was released since they were copied
//	00 'c'               → u64: kept records of positions before are in this copy
//	00 'n'               → u64: how often a replica has kept records in this store
var (
	unfinishedKey = []byte{0, 'f'}
	releasedKey   = []byte{0, 'r'}
	copiedKey     = []byte{0, 'c'}
	keepsKey      = []byte{0, 'n'}
)

func keyOfReleased(pos message.Position) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, keptSize), releasedKey...), uint64(pos))
}

// SetUnfinished sets or clears the flag that the store is being rebuilt. A store with the flag is invalid after a restart.
func (b *Batch) SetUnfinished(is bool) {
	if is {
		b.Set(unfinishedKey, nil)
		return
	}
	b.Delete(unfinishedKey)
}

// Unfinished reports whether making the store was interrupted.
func (r Reader) Unfinished() (is bool, err error) {
	err = r.Get(unfinishedKey, func([]byte) error { is = true; return nil })
	return is, err
}

// Reached returns the point in the log up to which the reader's data is up to date. ok is false if none is stored.
func (r Reader) Reached() (at Applied, ok bool, err error) {
	err = r.Get(appliedKey, func(b []byte) (err error) { at, err = parseApplied(b); ok = true; return err })
	return at, ok, err
}

// Copied is the position before which kept records are in this copy, see [Batch.SetCopied].
func (r Reader) Copied() (before message.Position, err error) {
	err = r.Get(copiedKey, func(b []byte) error {
		if len(b) == 8 {
			before = message.Position(binary.BigEndian.Uint64(b))
		}
		return nil
	})
	return before, err
}

// SetCopied records that the kept records before a position have been copied.
func (b *Batch) SetCopied(before message.Position) {
	b.Set(copiedKey, binary.BigEndian.AppendUint64(nil, uint64(before)))
}

// Keeps returns the count of [Batch.SetKeeps]. The engine takes a damaged manifest for a torn one, and then opens an earlier state of the
// store, which has a lower count.
func (r Reader) Keeps() (count uint64, err error) {
	err = r.Get(keepsKey, func(b []byte) error {
		if len(b) == 8 {
			count = binary.BigEndian.Uint64(b)
		}
		return nil
	})
	return count, err
}

// SetKeeps records how often records have been kept.
func (b *Batch) SetKeeps(count uint64) { b.Set(keepsKey, binary.BigEndian.AppendUint64(nil, count)) }

// EachKept calls f with the kept records between two positions, in order, until it returns false. They are valid until it returns.
func (r Reader) EachKept(from, to message.Position, f func(pos message.Position, record []byte) (more bool)) error {
	return r.Scan(KeptKey(from), KeptKey(to), func(k, v []byte) bool {
		return f(message.Position(binary.BigEndian.Uint64(k[len(keptKey):])), v)
	})
}

// EachReleased calls f with the positions of kept records that were released and not forgotten yet.
func (r Reader) EachReleased(f func(pos message.Position)) error {
	return r.Scan(releasedKey, PrefixEnd(releasedKey), func(k, _ []byte) bool {
		f(message.Position(binary.BigEndian.Uint64(k[len(releasedKey):])))
		return true
	})
}

// Unkeep removes a kept record from a copy of the store. ForgetReleased removes the release marker from the original store.
func (b *Batch) Unkeep(pos message.Position) { b.Delete(KeptKey(pos)) }

// UnkeepFrom removes the kept and the retained records from a position on from a copy.
func (b *Batch) UnkeepFrom(pos message.Position) {
	b.DeleteRange(KeptKey(pos), PrefixEnd(keptKey))
	for _, owner := range b.store.state.owners.all() {
		b.DeleteRange(RetainedKey(owner, pos), RetainedKey(owner, AllPositions))
	}
}

// ForgetReleased removes the release marker of a kept record.
func (b *Batch) ForgetReleased(pos message.Position) { b.Delete(keyOfReleased(pos)) }
