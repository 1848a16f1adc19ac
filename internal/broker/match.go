package broker

import (
	"fmt"

	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// A pull that filters looks at more messages than it gives away. What it may look at
// is bounded (Config.MaxScan, Config.MaxScanBytes); a pull that has found nothing by
// then is answered with how far it came, and goes on with the next request. So a
// subscription that wants one message in 100,000 neither keeps others waiting nor
// waits itself until its client gives up.
const (
	// passScans is how many times the bytes of a pull the pulls of one pass may look
	// at. Those that come then are served on the pool, beside the passes.
	passScans = 4
	// recordWork is what looking at a record costs besides its bytes, in bytes.
	recordWork = 4 << 10
	// A run is the records that are read at once: so many, and so many bytes.
	runEntries = 32
	runBytes   = 256 << 10
)

// selects says whether records have to be read to know which the pull gets.
func (q *pull) selects() bool { return !q.filter.All() || q.share != nil }

// want is how many entries a pull looks at.
func (q *pull) want(c *Config) int {
	if !q.selects() {
		return q.max
	}
	return max(c.MaxScan, q.max)
}

// choose keeps the entries of those found from the offset on that match, within the
// limits of an answer, and says where to go on. With a filter it has to read records:
// hot, only what is in memory. It fails only if it could not look at anything.
func (p *Pass) choose(q *pull, res *PullResult, found []queue.Entry, hot bool) error {
	looked := 0
	c := chosen{pass: p, pull: q, found: found, left: p.conf.MaxScanBytes, damaged: p.b.shard.Log().Damaged() != nil}
	if !q.selects() {
		looked = c.takeFirst(min(len(found), q.max))
	} else {
		var err error
		if looked, err = c.scan(hot); err != nil && looked == 0 {
			return err
		}
		p.scanned += p.conf.MaxScanBytes - c.left
	}
	p.entries = found[:c.n]
	switch res.Next = q.offset; {
	case looked > 0:
		res.Next = found[looked-1].Offset + 1 // take has left it where it was
	case len(found) == 0: // there is nothing from the offset on, although the queue goes on
		res.Next = max(res.Next, res.Max)
	}
	q.lead(res.Next)
	res.Count = c.n
	res.Status = Found
	if c.n == 0 {
		res.Status = NoMatchedMessage
	}
	if q.held && res.Next == q.offset {
		res.Status = OffsetOverflowOne
	}
	return nil
}

// chosen is the entries of an answer, moved to the front of those that were found.
type chosen struct {
	pass     *Pass
	pull     *pull
	found    []queue.Entry
	n, bytes int
	left     int  // bytes that may still be looked at
	damaged  bool // the log is, in places
}

// fits says whether the answer has room for an entry; it always has for the first.
func (c *chosen) fits(e *queue.Entry) bool {
	return c.n == 0 || c.bytes+int(e.Size) <= c.pass.conf.MaxPullBytes
}

// takeFirst chooses of the first n entries those that have room in the answer, and returns how many were looked at.
func (c *chosen) takeFirst(n int) (looked int) {
	if !c.damaged { // as a rule all stay where they are
		bytes, limit := 0, c.pass.conf.MaxPullBytes
		for found := c.found[:n]; looked < len(found) && found[looked].Size != 0 && bytes+int(found[looked].Size) <= limit; looked++ {
			bytes += int(found[looked].Size)
		}
		c.n, c.bytes = looked, bytes
	}
	for ; looked < n; looked++ {
		if !c.lost(&c.found[looked]) && !c.take(looked) {
			break
		}
	}
	return looked
}

// lost says whether the log has lost the message of an entry.
func (c *chosen) lost(e *queue.Entry) bool {
	return e.Size == 0 || c.damaged && c.pass.b.shard.Log().IsDamaged(e.Position, int(e.Size))
}

// take chooses an entry, if it has room in the answer.
func (c *chosen) take(i int) bool {
	e := c.found[i]
	if c.n == c.pull.max || !c.fits(&e) {
		return false
	}
	c.found[c.n] = e
	c.n++
	c.bytes += int(e.Size)
	return true
}

// scan chooses the entries that match and returns how many were looked at. An error
// says why it ended there.
func (c *chosen) scan(hot bool) (looked int, err error) {
	var run [runEntries]int
	for {
		n, next := c.candidates(run[:], looked)
		if n == 0 {
			return next, nil
		}
		if looked > 0 && (c.n == c.pull.max || c.left <= 0) {
			return run[0], nil
		}
		end, err := c.match(run[:n], hot)
		if err != nil || end >= 0 {
			return max(end, 0), err
		}
		looked = next
	}
}

// candidates finds the next entries that the first stage of the filter lets through,
// as many as a run has, and where it ended. What retention takes away matches nothing.
func (c *chosen) candidates(run []int, from int) (n, next int) {
	start, bytes := c.pass.b.shard.Log().Start(), 0
	if c.pull.queue.Compacted() {
		start = 0 // what is left of it is kept
	}
	found, byTag := c.found, c.pull.rivals == nil
	tag, matches := int32(0), !byTag || c.pull.filter.MatchTag(0) // neighbours often have the same
	for next = from; next < len(found); next++ {
		e := &found[next]
		if byTag && e.Tag != tag {
			tag, matches = e.Tag, c.pull.filter.MatchTag(e.Tag)
		}
		if !matches || e.Position < start || c.lost(e) {
			continue
		}
		if n == len(run) || n > 0 && bytes+int(e.Size) > runBytes {
			break
		}
		run[n] = next
		n++
		bytes += int(e.Size)
	}
	return n, next
}

// match reads the records of a run and chooses those that match. A number that is not
// negative says how many entries were looked at when there was an end to it: no room
// in the answer, nothing left of the budget, or an error.
func (c *chosen) match(run []int, hot bool) (end int, err error) {
	p := c.pass
	p.run = p.run[:0]
	for _, i := range run {
		p.run = append(p.run, c.found[i])
	}
	p.scratch, err = p.b.appendRecords(p.scratch[:0], p.run, hot)
	if err != nil {
		return run[0], err
	}
	rest, q := p.scratch, c.pull
	split, weight := q.share != nil || q.rivals != nil, q.filter.Weight()
	for _, i := range run {
		var r message.Record
		size, err := r.ParseIndexed(rest)
		if err != nil {
			return i, fmt.Errorf("record at %d: %w", c.found[i].Position, err)
		}
		rest = rest[size:]
		wanted := q.filter.MatchProperties(r.Properties)
		if split {
			v := q.decide(c.found[i].Offset, r.Properties, wanted)
			if q.held, wanted = v == hold, v == deliver; q.held {
				return i, nil
			}
		}
		if wanted && !c.take(i) {
			return i, nil
		}
		c.left -= recordWork + size + weight*len(r.Properties)
		if c.left <= 0 {
			return i + 1, nil
		}
	}
	return -1, nil
}
