package archive

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (big-endian; part of the on-disk format):
//
//	'a' 'h'                          → JSON of header
//	'a' 's' series u64               → JSON of Series
//	'a' 'o' series u64 │ number u64  → entry.Object
const (
	prefix    = "a"
	headerKey = prefix + "h"
	seriesKey = prefix + "s"
	objectKey = prefix + "o"
)

type header struct {
	LastID  uint64            `json:"last_id"`
	Planned map[string]Moment `json:"planned"`
}

// ErrForgotten means that an object has been deleted since its series was looked up.
var ErrForgotten = errors.New("the object has expired")

var _ shard.Truncater = (*View)(nil)

func (k rowKey) bytes() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(objectKey), k.series), uint64(k.number))
}

// Object reads an object of a series. It must not be changed. It may wait for the disk.
func (v *View) Object(s *Series, number int64) (*entry.Object, error) {
	key := rowKey{s.ID, number}
	v.mu.RLock()
	o, store := v.fresh[key], v.store
	v.mu.RUnlock()
	if o != nil {
		return o, nil
	}
	err := store.Get(key.bytes(), func(b []byte) error { o = new(entry.Object); return o.Parse(b) })
	if err == nil && o == nil {
		err = ErrForgotten
	}
	return o, err
}

// Search finds the first object of a series from a number on for which reached is true, as it has to be for all behind it. Without one it returns Next and nil.
func (v *View) Search(s *Series, from int64, reached func(*entry.Object) bool) (number int64, found *entry.Object, failed error) {
	number = from + int64(sort.Search(int(s.Next-from), func(i int) bool {
		o, err := v.Object(s, from+int64(i))
		if err != nil && !errors.Is(err, ErrForgotten) {
			failed = err
		}
		if err != nil || !reached(o) {
			return false
		}
		found = o
		return true
	}))
	return number, found, failed
}

// Load implements shard.View.
func (v *View) Load(store *kv.Store) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.store = store
	var damage error
	decode := func(b []byte, to any) bool {
		if err := json.Unmarshal(b, to); err != nil {
			damage = fmt.Errorf("%w: the archive's catalog: %w", kv.ErrDamaged, err)
		}
		return damage == nil
	}
	var h header
	err := store.Get([]byte(headerKey), func(b []byte) error { decode(b, &h); return nil })
	v.nextID = h.LastID
	maps.Copy(v.planned, h.Planned)
	scanned := store.Scan([]byte(seriesKey), kv.PrefixEnd([]byte(seriesKey)), func(_, b []byte) bool {
		if s := new(Series); decode(b, s) {
			v.put(s)
		}
		return damage == nil
	})
	return cmp.Or(err, scanned, damage)
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.changed {
		return func(*kv.Batch) {}, func() {}
	}
	h, rows, series := header{v.nextID, maps.Clone(v.planned)}, maps.Clone(v.fresh), map[uint64]*Series{}
	for id := range v.dirty {
		series[id] = v.series[id]
	}
	v.dirty, v.changed = map[uint64]struct{}{}, false
	write = func(b *kv.Batch) {
		b.Set([]byte(headerKey), encode(h))
		for key, o := range rows {
			b.Set(key.bytes(), o.Append(nil))
		}
		for _, id := range slices.Sorted(maps.Keys(series)) {
			key, first := binary.BigEndian.AppendUint64([]byte(seriesKey), id), int64(math.MaxInt64)
			if s := series[id]; s == nil {
				b.Delete(key)
			} else {
				b.Set(key, encode(s))
				first = s.First
			}
			if first > 0 {
				b.DeleteRange(rowKey{id, 0}.bytes(), rowKey{id, first}.bytes())
			}
		}
	}
	return write, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		maps.DeleteFunc(v.fresh, func(key rowKey, o *entry.Object) bool { return rows[key] == o })
	}
}

func encode(value any) []byte {
	b, _ := json.Marshal(value) // it has only numbers and strings
	return b
}

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{prefix} }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.series, v.topics, v.planned = map[uint64]*Series{}, map[string]*Series{}, map[string]Moment{}
	v.fresh, v.dirty, v.nextID, v.changed = map[rowKey]*entry.Object{}, map[uint64]struct{}{}, 0, false
}

// Truncate implements shard.Truncater. Other messages will have the positions that the log has lost, so objects with such positions leave the
// catalog. They stay in the bucket, where they may be the only copy.
func (v *View) Truncate(end message.Position) {
	for _, s := range v.All() {
		if s.Deleted || s.Next == 0 || s.Last < end {
			continue
		}
		next, left, bytes, messages := s.Next, &entry.Object{Last: end - 1}, s.Bytes, s.Messages
		for ; next > s.Live; next-- {
			o, err := v.Object(s, next-1)
			if err == nil && o.Last < end {
				left = o
				break
			} else if err == nil {
				bytes, messages = bytes-o.Bytes, messages-o.Messages
			}
		}
		v.mu.Lock()
		v.change(s, func(s *Series) {
			s.Next, s.Own, s.Last, s.Bytes, s.Messages = next, min(s.Own, next), left.Last, bytes, messages
			for id := range s.Queues {
				s.Queues[id].End = EndOf(left, int32(id))
			}
		})
		v.mu.Unlock()
	}
}
