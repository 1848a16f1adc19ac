package dedup

import "slices"

// index finds the blocks of a window that may have a hash. It is a table of lines as long as those of the processor's
// cache, so a look costs one wait for the memory, and the message is then put into the same line. Nothing is taken out:
// slots of blocks that are out of the window count as free.
//
// A hash's upper bits choose its line. A slot has 16 other bits of a hash, and the tag of a block. They are filled one after
// the other, in a circle. The last one of a line has no hash: it says which is filled next, and has the tag of the newest
// block for which there was no free slot, and which stands in the next line.
type index struct {
	lines []line
	count int // of the messages that it is made for
	shift uint8
	last  int64 // the newest block
	tag   int32 // of it
	width int32 // how many blocks before it count
}

type line [lineSlots + 1]uint32

const (
	lineSlots = 15
	perLine   = 8 // messages of a full window for each line, about
	// maxLines bounds a search. None gets there, unless somebody makes keys with equal hashes on purpose: beyond it
	// such messages are not found.
	maxLines = 8
	tags     = 1<<16 - 1 // more than twice the blocks of the largest window
)

// newIndex makes the index of a window of so many messages, and of those in a block that is not wholly out of it.
func newIndex(count int) index {
	bits := uint8(4)
	for perLine<<bits < count+blockItems {
		bits++
	}
	return index{lines: make([]line, 1<<bits), count: count, shift: 64 - bits}
}

// tagOf is a block's number in 16 bits, and never 0.
func tagOf(block int64) uint32 { return uint32(block%tags) + 1 }

// span sets the range of live blocks. The last block never decreases: its message may have been withdrawn, but lines may already record an
// overflow for it.
func (x *index) span(first, last int64) {
	last = max(last, x.last)
	x.last, x.tag, x.width = last, int32(tagOf(last)), int32(last-first)
}

// age is how many blocks before the last one a tag stands for.
func (x *index) age(tag uint32) int32 {
	age := x.tag - int32(tag)
	if age < 0 {
		age += tags
	}
	return age
}

// live reports whether a tag is that of a block that counts. One that is 65,535 blocks old seems to be; then nothing is found there.
func (x *index) live(tag uint32) bool { return tag != 0 && x.age(tag) <= x.width }

// touch begins to load what a search for a hash needs.
func (x *index) touch(hash uint64) uint32 { return x.lines[hash>>x.shift][0] }

// add adds a block under a hash. It is false when there are too many like it.
func (x *index) add(hash uint64, block int64) bool {
	slot := uint32(hash)<<16 | tagOf(block)
	at := int(hash >> x.shift)
	for range maxLines {
		l := &x.lines[at]
		next := l[lineSlots] >> 16 // its oldest slot: when that counts, all do
		if !x.live(l[next] & 0xffff) {
			l[next] = slot
			l[lineSlots] = l[lineSlots]&0xffff | (next+1)%lineSlots<<16
			return true
		}
		if slices.Contains(l[:lineSlots], slot) { // a key that is used again and again
			return true
		}
		l[lineSlots] = next<<16 | uint32(x.tag)
		at = (at + 1) & (len(x.lines) - 1)
	}
	return false
}

// each calls f with the blocks that may have a hash, some of them more than once, until it returns false.
func (x *index) each(hash uint64, f func(block int64) bool) {
	want := uint32(hash) << 16
	at := int(hash >> x.shift)
	for range maxLines {
		l := &x.lines[at]
		for i := range lineSlots {
			if s := l[i]; s&0xffff0000 == want && x.live(s&0xffff) && !f(x.last-int64(x.age(s&0xffff))) {
				return
			}
		}
		if !x.live(l[lineSlots] & 0xffff) {
			return
		}
		at = (at + 1) & (len(x.lines) - 1)
	}
}
