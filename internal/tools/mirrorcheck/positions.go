package mirrorcheck

import (
	"cmp"
	"context"
	"fmt"
)

// searchSpan is how many offsets before and after a group's offset on the target are searched without [Comparison.Full].
const searchSpan = 10_000

// comparePosition finds out what a group would read on the target, compared with the source.
func (p pair) comparePosition(ctx context.Context, g group) error {
	find := func(level Level, format string, args ...any) {
		p.run.find(level, KindGroup, g.name, "%v: %s", p.source.partition, fmt.Sprintf(format, args...))
	}
	at, ok := g.target[p.target.partition]
	switch {
	case !ok && p.target.start == p.target.end: // MirrorMaker translates no offset before it has copied a record
		return nil
	case !ok:
		find(Behind, "it has no offset on the target, and would begin where auto.offset.reset says")
		return nil
	case at > p.target.end:
		find(Problem, "its offset %d is beyond the target's end, %d", at, p.target.end)
		return nil
	}
	// Several records are looked for, because records may be equal, and the target may have compacted some.
	unread, err := nextRecords(ctx, p.source.between(g.source[p.source.partition], p.source.end))
	if err != nil {
		return err
	}
	if len(unread) == 0 {
		if n := p.target.end - max(at, p.target.start); n > 0 {
			find(Note, "it would read up to %s again", counted(n, "record"))
		}
		return nil
	}
	span := int64(searchSpan)
	if p.Full {
		span = p.target.end
	}
	ahead := p.target.between(at, max(at, p.target.start)+span)
	repeats, found := unread.remove(ctx, ahead)
	behind, skipped := p.target.between(at-span, at), int64(-1)
	for len(unread) > 0 && skipped < 0 {
		r, ok := behind.next(ctx)
		if !ok {
			break
		}
		if offsets := unread[r.hash]; offsets != nil {
			skipped = offsets[0]
		}
	}
	switch {
	case skipped >= 0:
		find(Problem, "it would skip records: it has not read offset %d of the source, whose copy is before its offset %d on the target",
			skipped, at)
	case !found && p.Full:
		find(Behind, "the target does not have the records that it reads next")
	case !found:
		find(Behind, "the records that it reads next are not within %d offsets of its offset on the target", searchSpan)
	case repeats > 0:
		find(Note, "it would read %s again", counted(repeats, "record"))
	}
	return cmp.Or(ahead.err, behind.err)
}

// recordSet has the source's offsets of records, by their hash.
type recordSet map[uint64][]int64

func nextRecords(ctx context.Context, c *cursor) (recordSet, error) {
	set := recordSet{}
	for range Sample {
		r, ok := c.next(ctx)
		if !ok {
			break
		}
		set[r.hash] = append(set[r.hash], r.offset)
	}
	return set, c.err
}

// remove takes out the records that a cursor has. It returns how many others precede the first of them, if there is one.
func (set recordSet) remove(ctx context.Context, c *cursor) (others int64, found bool) {
	for len(set) > 0 {
		r, ok := c.next(ctx)
		if !ok {
			break
		}
		offsets := set[r.hash]
		if found = found || offsets != nil; !found {
			others++
		}
		if len(offsets) > 1 {
			set[r.hash] = offsets[:len(offsets)-1] // of equal records, a skip would lose the first
		} else {
			delete(set, r.hash)
		}
	}
	return others, found
}
