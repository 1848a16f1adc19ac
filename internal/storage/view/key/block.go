package key

import "github.com/metaqio/metaq/message"

// blockItems is the capacity of a block, in items: 128 KiB.
const blockItems = 1 << 13

// blocks are the keys in memory, in log order. No block is empty, and none is copied in order to grow, because there may be millions of
// keys after a restart. A block covers less of the log than a run may.
type blocks [][]item

func (b *blocks) add(i item) {
	n := len(*b) - 1
	if n < 0 || len((*b)[n]) == blockItems || i.pos-(*b)[n][0].pos >= maxRange-1 {
		*b = append(*b, make([]item, 0, blockItems))
		n++
	}
	(*b)[n] = append((*b)[n], i)
}

// last is the position of the newest key. REQUIRES: there is one.
func (b blocks) last() message.Position {
	newest := b[len(b)-1]
	return newest[len(newest)-1].pos
}

func (b blocks) count() (n int) {
	for _, items := range b {
		n += len(items)
	}
	return n
}
