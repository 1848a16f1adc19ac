package match

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/view/queue"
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

// Scan says which messages of a queue are looked for.
type Scan struct {
	Queue    *queue.Queue
	Filter   filter.Filter
	Offset   message.QueueOffset // from here on
	End      message.QueueOffset // up to here, if it is positive
	Max      int
	MaxBytes int // lowers max-pull-bytes, if it is positive
	// Start passes over the records before it. Retention has given those up, though a queue lists them until it is trimmed.
	Start  message.Position
	Rivals []*filter.Filter // the scan stops in front of a message that it does not want and one of these does
	// Claim, when it is set, has the last word on each message that the filter wants.
	Claim func(off message.QueueOffset, props []byte) Verdict
	Held  bool // is set when the scan has stopped in front of a message
}

// Picker chooses the messages of answers, for the owner of a Tx.
type Picker struct {
	Entries []queue.Entry    // chosen last
	Scanned int              // bytes that filters have looked at; the owner sets it to 0 for each pass
	Turn    *diskbudget.Turn // charged for what filters read from the disk; nil: the server is

	store   *store.Store
	tx      *store.Tx
	run     []queue.Entry // whose records are in scratch
	scratch []byte
}

// NewPicker makes the picker that goes with a Tx.
func NewPicker(st *store.Store, tx *store.Tx) *Picker { return &Picker{store: st, tx: tx} }

// Pick is Choose for the index entries in memory. ErrCold: it needs the disk, or the pass has looked at enough. REQUIRES: the Tx has begun.
func (p *Picker) Pick(q *Scan) (next message.QueueOffset, err error) {
	if q.selects() && p.Scanned >= passScans*p.tx.Config.MaxScanBytes {
		return 0, store.ErrCold
	}
	want := q.Want(p.tx.Config)
	if cap(p.Entries) < want {
		p.Entries = make([]queue.Entry, 0, want)
	}
	n, err := q.Queue.Read(q.Offset, p.Entries[:want])
	if err != nil {
		return 0, store.ErrCold
	}
	return p.Choose(q, p.Entries[:n], q.Queue.End(), q.Bytes(p.tx.Config), true)
}

// selects says whether records have to be read to know which are chosen.
func (q *Scan) selects() bool { return !q.Filter.All() || q.Claim != nil }

// Bytes is how large the records of a pull may be together.
func (q *Scan) Bytes(c *config.Config) int {
	if q.MaxBytes > 0 {
		return min(q.MaxBytes, c.MaxPullBytes)
	}
	return c.MaxPullBytes
}

// Want is how many entries a pull looks at.
func (q *Scan) Want(c *config.Config) int {
	if !q.selects() {
		return q.Max
	}
	return max(c.MaxScan, q.Max)
}

// Choose sets Entries to those found that match, up to room bytes, and says where to go on in a queue that ends at end. With a filter it has to read
// records: hot, only what is in memory. It fails only if it could not look at anything.
func (p *Picker) Choose(q *Scan, found []queue.Entry, end message.QueueOffset, room int, hot bool) (next message.QueueOffset, err error) {
	if q.End > 0 {
		before, _ := slices.BinarySearchFunc(found, q.End, func(e queue.Entry, end message.QueueOffset) int { return cmp.Compare(e.Offset, end) })
		if before == 0 && len(found) > 0 {
			p.Entries = found[:0]
			return q.End, nil
		}
		found, end = found[:before], min(end, q.End)
	}
	looked := 0
	c := chosen{picker: p, wanted: q, found: found, room: room, left: p.tx.Config.MaxScanBytes, damaged: p.store.Shard.Log().Damaged() != nil}
	if !q.selects() {
		looked = c.takeFirst(min(len(found), q.Max))
	} else {
		if looked, err = c.scan(hot); err != nil && looked == 0 {
			return 0, err
		}
		p.Scanned += p.tx.Config.MaxScanBytes - c.left
	}
	p.Entries = found[:c.n]
	switch {
	case looked > 0:
		return found[looked-1].Offset + 1, nil // take has left it where it was
	case len(found) == 0: // there is nothing from the offset on, although the queue goes on
		return max(q.Offset, end), nil
	}
	return q.Offset, nil
}

// chosen is the entries of an answer, moved to the front of those that were found.
type chosen struct {
	picker   *Picker
	wanted   *Scan
	room     int
	found    []queue.Entry
	n, bytes int
	left     int  // bytes that may still be looked at
	damaged  bool // the log is, in places
}

// fits says whether the answer has room for an entry; it always has for the first.
func (c *chosen) fits(e *queue.Entry) bool {
	return c.n == 0 || c.bytes+int(e.Size) <= c.room
}

// takeFirst chooses of the first n entries those that have room in the answer, and returns how many were looked at.
func (c *chosen) takeFirst(n int) (looked int) {
	if !c.damaged && (n == 0 || c.found[0].Position >= c.wanted.Start) { // as a rule all stay where they are
		bytes, limit := 0, c.room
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
	return e.Size == 0 || e.Position < c.wanted.Start || c.damaged && c.picker.store.Shard.Log().IsDamagedRecord(e.Position)
}

// take chooses an entry, if it has room in the answer.
func (c *chosen) take(i int) bool {
	e := c.found[i]
	if c.n == c.wanted.Max || !c.fits(&e) {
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
		if looked > 0 && (c.n == c.wanted.Max || c.left <= 0) {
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
	start, bytes := c.picker.store.Shard.Log().Start(), 0
	if c.wanted.Queue.OutlivesLog() {
		start = 0 // what is left of it is kept
	}
	found, byTag := c.found, c.wanted.Rivals == nil
	tag, matches := int32(0), !byTag || c.wanted.Filter.MatchTag(0) // neighbours often have the same
	for next = from; next < len(found); next++ {
		e := &found[next]
		if byTag && e.Tag != tag {
			tag, matches = e.Tag, c.wanted.Filter.MatchTag(e.Tag)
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
	p := c.picker
	p.run = p.run[:0]
	for _, i := range run {
		p.run = append(p.run, c.found[i])
	}
	p.scratch, err = p.store.AppendRecordsIn(p.Turn, p.scratch[:0], p.run, hot)
	if err != nil {
		return run[0], err
	}
	rest, q := p.scratch, c.wanted
	split, weight := q.Claim != nil || q.Rivals != nil, q.Filter.Weight()
	for _, i := range run {
		var r message.Record
		size, err := r.ParseIndexed(rest)
		if err != nil {
			return i, fmt.Errorf("record at %d: %w", c.found[i].Position, err)
		}
		rest = rest[size:]
		wanted := q.Filter.MatchProperties(r.Properties)
		if split {
			v := q.decide(c.found[i].Offset, r.Properties, wanted)
			if q.Held, wanted = v == Hold, v == Deliver; q.Held {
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

// leaves says whether a pop leaves a message to another member.
func (q *Scan) leaves(props []byte) bool {
	return slices.ContainsFunc(q.Rivals, func(f *filter.Filter) bool { return f.MatchProperties(props) })
}

// Verdict is what a pull does with a message.
type Verdict byte

// The verdicts.
const (
	Deliver Verdict = iota
	Skip
	Hold // it stops in front of it
)

// decide says what a pull of a split group does with the message at an offset, which its filter wants or not.
func (q *Scan) decide(off message.QueueOffset, props []byte, wanted bool) Verdict {
	switch {
	case !wanted:
		if q.leaves(props) {
			return Hold
		}
		return Skip
	case q.Claim == nil:
		return Deliver
	}
	return q.Claim(off, props)
}
