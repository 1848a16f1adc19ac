package dedup

import "github.com/metaqio/metaq/internal/storage/shard"

// arrivals are the messages on their way into a window, in the order of the log. They have their numbers already, and stand
// in the window's index: as a rule nothing of that changes when they are folded.
type arrivals struct {
	term uint64 // of the leadership that they belong to
	list []arrival
	head int   // those before it are folded
	from int64 // number of list[0]
}

type arrival struct {
	hash  uint64
	batch *shard.Batch
	msg   int32 // in batch
}

// next is the number of the next one, if there are any.
func (a *arrivals) next() int64 { return a.from + int64(len(a.list)) }

// begin discards the arrivals of another term, and reuses the list's memory when all are folded. end is the number at which the window
// ends.
func (a *arrivals) begin(term uint64, end int64) {
	if a.term == term && a.head < len(a.list) {
		return
	}
	clear(a.list)
	a.term, a.list, a.head, a.from = term, a.list[:0], 0, end
}

// add appends one and returns its number.
func (a *arrivals) add(n arrival) int64 {
	if len(a.list) == cap(a.list) && a.head > len(a.list)/2 {
		a.from += int64(a.head)
		left := copy(a.list, a.list[a.head:])
		clear(a.list[left:])
		a.list, a.head = a.list[:left], 0
	}
	a.list = append(a.list, n)
	return a.next() - 1
}

// take takes the oldest out; it returns its number, or -1 when there is none of that leadership.
func (a *arrivals) take(term uint64) int64 {
	if a.term != term || a.head == len(a.list) {
		return -1
	}
	a.head++
	return a.from + int64(a.head-1)
}

// enter records that a message of a batch is admitted but not yet folded.
func (w *Window) enter(hash, term uint64, b *shard.Batch, msg int32) {
	w.arrivals.begin(term, w.end)
	number := w.arrivals.add(arrival{hash, b, msg})
	if number%blockItems == 0 {
		w.extend()
	}
	w.index.add(hash, number/blockItems)
}

// withdraw takes the newest of those on their way back. What the index has of the message is of no use, and does no harm.
func (w *Window) withdraw() {
	if n := len(w.arrivals.list) - 1; n >= w.arrivals.head {
		w.arrivals.list[n] = arrival{}
		w.arrivals.list = w.arrivals.list[:n]
	}
}
