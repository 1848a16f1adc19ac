package dedup

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// blockItems is how many messages a block of a window has (part of the on-disk format).
const blockItems = 1024

// smallIndex is how many messages fit the index with which a window begins, in 256 KiB. The whole one takes 8 MiB by default, and a few thousand
// messages touch all its pages. It is made in one step, so that no send waits for the indexing of a large window.
const smallIndex = 31 * blockItems

// item is one message of a window.
type item struct {
	hash uint64
	pos  message.Position
}

// block is a run of messages. Items are never changed once they are there.
type block struct {
	items [blockItems]item
	last  int64 // the window's time at the newest, ms
}

// Window is the newest messages of a topic, numbered in the order of the log.
type Window struct {
	view     *View
	topic    string
	id       uint64 // of its blocks in the store
	settings Settings
	start    message.Position // of the log: what is before cannot be read

	behind     int64    // ms by which its time was behind the stamp of its newest message
	first, end int64    // numbers: first <= number < end
	blocks     []*block // the first one has number first
	index      index
	arrivals   arrivals     // from end on
	indexBytes atomic.Int64 // the log writer may replace the index without the state lock

	saved   int64 // numbers before it are in the store
	cleared int64 // blocks before it are not in the store any more
}

// maxAlike is how many messages with equal hashes are compared: the newest, since a key may be used again and again. See maxLines.
const maxAlike = 8

// On returns the name of the property whose value is the deduplication key.
func (w *Window) On() (property string) { return w.settings.Property }

// Limit is how many messages the window may have.
func (w *Window) Limit() int { return w.settings.Count }

// Len is the number of messages in the window.
func (w *Window) Len() int { return int(w.end - w.first) }

func (w *Window) at(number int64) *item {
	return &w.blocks[number/blockItems-w.first/blockItems].items[number%blockItems]
}

// Alike is a message whose key has the same hash as a new message's key, so that the new message may be its duplicate.
type Alike struct {
	Number   int64            // in its window
	Position message.Position // of its record, if that is folded
	Batch    *shard.Batch     // that it is on its way in, else nil
	Msg      int32            // its number there
}

// Find appends the messages whose keys have a hash: a few at most, and as a rule none. Only the log writer may call it.
func (w *Window) Find(dst []Alike, hash, term uint64) []Alike {
	w.arrivals.begin(term, w.end)
	limit, last := len(dst)+maxAlike, int64(-1)
	w.index.each(hash, func(no int64) bool {
		if no != last {
			dst, last = w.alike(dst, hash, no, limit), no
		}
		return true
	})
	return dst
}

// alike appends the messages of a block that have a hash.
func (w *Window) alike(dst []Alike, hash uint64, no int64, limit int) []Alike {
	add := func(a Alike) {
		switch found := dst[limit-maxAlike:]; {
		case slices.Contains(found, a):
		case len(found) < maxAlike:
			dst = append(dst, a)
		default:
			if oldest := slices.MinFunc(found, byNumber); oldest.Number < a.Number {
				found[slices.Index(found, oldest)] = a
			}
		}
	}
	for number := max(no*blockItems, w.first, w.end-int64(w.settings.Count)); number < min((no+1)*blockItems, w.end); number++ {
		if i := w.at(number); i.hash == hash && i.pos >= w.start {
			add(Alike{Number: number, Position: i.pos})
		}
	}
	a := &w.arrivals
	for number := max(no*blockItems, a.from+int64(a.head)); number < min((no+1)*blockItems, a.next()); number++ {
		if n := &a.list[number-a.from]; n.hash == hash {
			add(Alike{Number: w.end + number - a.from - int64(a.head), Batch: n.batch, Msg: n.msg})
		}
	}
	return dst
}

func byNumber(x, y Alike) int { return cmp.Compare(x.Number, y.Number) }

// span tells the index which blocks count.
func (w *Window) span() {
	w.index.span(w.first/blockItems, (max(w.end, w.arrivals.next())-1)/blockItems)
}

// outgrown reports whether the window needs the whole index before the next block is full.
func (w *Window) outgrown() bool {
	return max(w.end, w.arrivals.next())-w.first+blockItems > smallIndex
}

// extend prepares the index for a message that may be the first of its block.
func (w *Window) extend() {
	if w.index.count < w.settings.Count && w.outgrown() {
		w.reindex()
	}
	w.span()
}

// append folds a message. One that was on its way has the number that it had there, or -1.
func (w *Window) append(hash uint64, at shard.At, number int64) {
	now := w.timeAt(at.Time)
	if w.end%blockItems == 0 {
		w.blocks = append(w.blocks, &block{})
	}
	b := w.blocks[len(w.blocks)-1]
	b.items[w.end%blockItems] = item{hash, at.Position}
	b.last, w.behind = now, at.Time-now
	w.end++
	if no := (w.end - 1) / blockItems; number < 0 || number/blockItems != no {
		w.extend()
		w.index.add(hash, no)
	}
	w.forget(now, 2)
}

// forget forgets some of the oldest messages, as far as they are out of the window at a time, and returns the number of
// the oldest that is left.
func (w *Window) forget(now int64, limit int) int64 {
	for range limit {
		if w.first == w.end || !w.out(now) {
			break
		}
		w.first++
		if w.first%blockItems == 0 {
			w.blocks[0] = nil
			w.blocks = w.blocks[1:]
			w.span()
		}
	}
	return w.first
}

// reindex makes the index anew.
func (w *Window) reindex() {
	count := max(w.settings.Count, w.Len()) // a window that got smaller forgets little by little
	if !w.outgrown() {
		count = min(count, smallIndex)
	}
	w.index = newIndex(count)
	w.indexBytes.Store(int64(len(w.index.lines)) * 4 * (lineSlots + 1))
	w.span()
	for number := w.first; number < w.end; number++ {
		w.index.add(w.at(number).hash, number/blockItems)
	}
	a := &w.arrivals
	for i := a.head; i < len(a.list); i++ {
		w.index.add(a.list[i].hash, (a.from+int64(i))/blockItems)
	}
}

// out reports whether the oldest message is out of the window.
func (w *Window) out(now int64) bool {
	return w.end-w.first > int64(w.settings.Count) || now-w.blocks[0].last >= (timeSteps+spareSteps)*w.step() || w.at(w.first).pos < w.start
}

// bytes is the memory that the window takes.
func (w *Window) bytes() int {
	return len(w.blocks)*(blockItems*16+8) + int(w.indexBytes.Load())
}
