package dedup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (part of the on-disk format), see docs/formats/views.md:
//
//	'u' 'n'                → next id u64 │ start of the log u64
//	'u' 'w' topic          → id u64 │ first u64 │ end u64 │ time u64 (ms) │ count u64 │ property
//	'u' 't' id u64         → by how much the window's time is behind the stamps i64 (ms); 0 when it is missing
//	'u' 'b' id u64 no u64  → time of the newest i64 │ (hash u64 │ position u64) of up to 1,024 messages
const (
	prefix     = 'u'
	kindNext   = 'n'
	kindWindow = 'w'
	kindTime   = 't'
	kindBlock  = 'b'
)

func timeKey(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{prefix, kindTime}, id) }

func blockKey(id uint64, no int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{prefix, kindBlock}, id), uint64(no))
}

// saving is the state of one window in a checkpoint. The items that it refers to do not change.
type saving struct {
	topic           string
	row             []byte
	id              uint64
	blocks          []*block
	lasts           []int64
	no              int64 // number of blocks[0]
	end, behind     int64
	cleared, before int64 // blocks to be removed: cleared <= no < before
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	next := binary.BigEndian.AppendUint64(nil, v.nextID)
	next = binary.BigEndian.AppendUint64(next, uint64(v.start))
	var all []saving
	for topic, w := range v.windows {
		s := w.save()
		_, changed := v.changed[topic]
		if !changed && len(s.blocks) == 0 && s.cleared == s.before {
			continue
		}
		s.topic = topic
		all = append(all, s)
	}
	var gone []string
	for topic := range v.changed {
		if v.windows[topic] == nil {
			gone = append(gone, topic)
		}
	}
	dropped := v.dropped
	v.dropped = nil
	clear(v.changed)
	return func(b *kv.Batch) {
		b.Set([]byte{prefix, kindNext}, next)
		for _, topic := range gone {
			b.Delete(append([]byte{prefix, kindWindow}, topic...))
		}
		for _, id := range dropped {
			b.Delete(timeKey(id))
			b.DeleteRange(blockKey(id, 0), blockKey(id+1, 0))
		}
		for i := range all {
			all[i].write(b)
		}
	}, func() {}
}

// save captures what changed since the last checkpoint.
func (w *Window) save() saving {
	s := saving{id: w.id, end: w.end, behind: w.behind, cleared: w.cleared, before: w.first / blockItems}
	be := binary.BigEndian
	for _, n := range []uint64{w.id, uint64(w.first), uint64(w.end), uint64(w.settings.Time.Milliseconds()), uint64(w.settings.Count)} {
		s.row = be.AppendUint64(s.row, n)
	}
	s.row = append(s.row, w.settings.Property...)
	if w.saved < w.end {
		s.no = max(w.saved/blockItems, w.first/blockItems)
		s.blocks = append(s.blocks, w.blocks[min(int(s.no-w.first/blockItems), len(w.blocks)):]...)
		for _, b := range s.blocks {
			s.lasts = append(s.lasts, b.last)
		}
	}
	w.saved, w.cleared = w.end, s.before
	return s
}

func (s *saving) write(b *kv.Batch) {
	b.Set(append([]byte{prefix, kindWindow}, s.topic...), s.row)
	b.Set(timeKey(s.id), binary.BigEndian.AppendUint64(nil, uint64(s.behind)))
	if s.cleared < s.before {
		b.DeleteRange(blockKey(s.id, s.cleared), blockKey(s.id, s.before))
	}
	var value []byte
	for i, block := range s.blocks {
		no := s.no + int64(i)
		value = binary.BigEndian.AppendUint64(value[:0], uint64(s.lasts[i]))
		for k := range min(blockItems, s.end-no*blockItems) {
			value = binary.BigEndian.AppendUint64(value, block.items[k].hash)
			value = binary.BigEndian.AppendUint64(value, uint64(block.items[k].pos))
		}
		b.Set(blockKey(s.id, no), value)
	}
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	v.store = s
	err := s.Get([]byte{prefix, kindNext}, func(b []byte) error {
		if len(b) != 16 {
			return fmt.Errorf("dedup view: counter has %d bytes", len(b))
		}
		v.nextID, v.start = binary.BigEndian.Uint64(b), message.Position(binary.BigEndian.Uint64(b[8:]))
		return nil
	})
	if err != nil {
		return err
	}
	var bad error
	from := []byte{prefix, kindWindow}
	err = s.Scan(from, kv.PrefixEnd(from), func(k, b []byte) bool {
		w := &Window{view: v, topic: string(k[2:]), start: v.start}
		if bad = w.parseRow(b); bad == nil {
			v.windows[w.topic] = w
		}
		return bad == nil
	})
	if err = errors.Join(err, bad); err != nil {
		return err
	}
	for _, w := range v.windows {
		if err := w.load(s); err != nil {
			return err
		}
	}
	return nil
}

func (w *Window) parseRow(b []byte) error {
	if len(b) <= 40 {
		return fmt.Errorf("dedup view: the window of topic %s has %d bytes", w.topic, len(b))
	}
	be := binary.BigEndian
	w.id, w.first, w.end = be.Uint64(b), int64(be.Uint64(b[8:])), int64(be.Uint64(b[16:]))
	w.settings = Settings{On: true, Time: time.Duration(be.Uint64(b[24:])) * time.Millisecond, Count: int(be.Uint64(b[32:])), Property: string(b[40:])}
	if w.first < 0 || w.end < w.first || w.end-w.first > 2*MaxCount {
		return fmt.Errorf("dedup view: the window of topic %s has messages %d to %d", w.topic, w.first, w.end)
	}
	w.saved, w.cleared = w.end, w.first/blockItems
	return nil
}

// load reads the blocks, and makes the index.
func (w *Window) load(s *kv.Store) error {
	w.blocks = nil
	for no := w.first / blockItems; no*blockItems < w.end; no++ {
		b, found := &block{}, 0
		err := s.Get(blockKey(w.id, no), func(value []byte) (err error) { found, err = b.parse(value); return err })
		if err != nil {
			return err
		}
		if want := int(min(blockItems, w.end-no*blockItems)); found < want {
			return fmt.Errorf("dedup view: block %d of topic %s has %d messages instead of %d", no, w.topic, found, want)
		}
		w.blocks = append(w.blocks, b)
	}
	w.reindex()
	return s.Get(timeKey(w.id), func(b []byte) error {
		if len(b) != 8 {
			return fmt.Errorf("dedup view: the time of topic %s has %d bytes", w.topic, len(b))
		}
		w.behind = int64(binary.BigEndian.Uint64(b))
		return nil
	})
}

// parse reads a block; it returns how many messages there are in it.
func (b *block) parse(value []byte) (n int, err error) {
	if len(value) < 8 || len(value)%16 != 8 || len(value) > 8+16*blockItems {
		return 0, fmt.Errorf("dedup view: a block has %d bytes", len(value))
	}
	be := binary.BigEndian
	b.last = int64(be.Uint64(value))
	for value = value[8:]; len(value) > 0; value = value[16:] {
		b.items[n] = item{be.Uint64(value), message.Position(be.Uint64(value[8:]))}
		n++
	}
	return n, nil
}
