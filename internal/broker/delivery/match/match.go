package match

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/isolation"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A filtering pull examines more messages than it returns, up to Config.MaxScan and Config.MaxScanBytes. A pull that has found nothing by
// then is answered with the offset that it reached, and the next request continues there. A subscription that matches one message in
// 100,000 thus neither delays other requests nor makes its client time out.
const (
	// passScans times Config.MaxScanBytes is how much all pulls of one pass may scan. Further pulls are served on the worker pool.
	passScans = 4
	// recordWork is the fixed cost of examining a record, expressed in bytes.
	recordWork = 4 << 10
	// runEntries and runBytes limit a run, which is the records that are read at once.
	runEntries = 32
	runBytes   = 256 << 10
)

// Scan describes the range of a queue to search, and the filter to apply.
type Scan struct {
	Group  string // that loses the damaged messages; empty if the reader names none
	Queue  *queue.Queue
	Filter filter.Filter
	Offset message.QueueOffset // from here on
	End    message.QueueOffset // up to here, if it is positive
	Max    int
	// Uncommitted also selects the messages of open transactions, and those behind them.
	Uncommitted bool
	MaxBytes    int // lowers max-pull-bytes, if it is positive
	// Start is the log position before which records are skipped. Retention has dropped those, though a queue lists them until it is
	// trimmed.
	Start  message.Position
	Rivals []*filter.Filter // other members' filters; the scan stops before a message that only they match
	// Claim, if set, makes the final decision on each message that matches the filter.
	Claim       func(off message.QueueOffset, props []byte) Verdict
	LeftToOther bool // set when the scan has stopped before a message that is left to another consumer
}

// Picker selects the messages for the answers to pulls and pops. It belongs to the owner of a Tx.
type Picker struct {
	Entries []queue.Entry      // the result of the last selection
	Scanned int                // bytes that filters have looked at; the owner sets it to 0 for each pass
	Permit  *diskbudget.Permit // charged for the disk reads of filters; nil: the server is charged

	store   *store.Store
	tx      *store.Tx
	run     []queue.Entry // whose records are in scratch
	scratch []byte
}

// NewPicker makes the picker that goes with a Tx.
func NewPicker(st *store.Store, tx *store.Tx) *Picker { return &Picker{store: st, tx: tx} }

// Pick calls Choose with the index entries that are in memory. It returns ErrCold if it needs the disk, or if the pass has used up its scan
// budget.
// REQUIRES: the Tx has begun.
func (p *Picker) Pick(q *Scan) (next message.QueueOffset, err error) {
	if q.needsRecords() && p.Scanned >= passScans*p.tx.Config.MaxScanBytes {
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

// needsRecords reports whether records have to be read to select messages.
func (q *Scan) needsRecords() bool { return !q.Filter.All() || q.Claim != nil || q.mayOutlive() }

func (q *Scan) mayOutlive() bool { return store.KeepsWaitingMessages(q.Queue.Topic().Name) }

// Bytes returns the limit of the total size of a pull's records.
func (q *Scan) Bytes(c *config.Config) int {
	if q.MaxBytes > 0 {
		return min(q.MaxBytes, c.MaxPullBytes)
	}
	return c.MaxPullBytes
}

// Want returns how many index entries a pull examines.
func (q *Scan) Want(c *config.Config) int {
	if !q.needsRecords() {
		return q.Max
	}
	return max(c.MaxScan, q.Max)
}

// Choose sets Entries to the entries of found that match, up to maxBytes, and returns the offset at which to continue in a queue that ends
// at end. A filter has to read records; with hot set, only records in memory are read. Choose fails only if it could not examine anything.
func (p *Picker) Choose(q *Scan, found []queue.Entry, end message.QueueOffset, maxBytes int, hot bool) (next message.QueueOffset, err error) {
	if q.Queue.Isolation() == nil {
		return p.choose(q, found, end, maxBytes, hot)
	}
	found, stable := q.Visible(found)
	if next, err = p.choose(q, found, min(end, stable), maxBytes, hot); err != nil {
		return 0, err
	}
	return max(next, min(q.Queue.Isolation().SkipAborted(next), end, stable, cmp.Or(q.End, end))), nil
}

// Visible is [queue.Queue.Committed] for the scan's isolation level.
func (q *Scan) Visible(found []queue.Entry) (_ []queue.Entry, end message.QueueOffset) {
	if !q.Uncommitted {
		return q.Queue.Committed(found)
	}
	q.Queue.HideAborted(found)
	return found, isolation.None
}

// choose is Choose for visible entries.
func (p *Picker) choose(q *Scan, found []queue.Entry, end message.QueueOffset, maxBytes int, hot bool) (next message.QueueOffset, err error) {
	if q.End > 0 {
		before, _ := slices.BinarySearchFunc(found, q.End, func(e queue.Entry, end message.QueueOffset) int { return cmp.Compare(e.Offset, end) })
		if before == 0 && len(found) > 0 {
			p.Entries = found[:0]
			return q.End, nil
		}
		found, end = found[:before], min(end, q.End)
	}
	looked := 0
	c := chosen{picker: p, wanted: q, found: found, maxBytes: maxBytes, left: p.tx.Config.MaxScanBytes, damaged: p.store.Shard.Log().Damaged()}
	damaged := c.wantedDamage()
	if !q.needsRecords() {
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
		next = found[looked-1].Offset + 1 // take has left it where it was
		for _, at := range damaged {
			if at < next {
				p.store.Skips.Passed(store.Reader{Group: q.Group, Topic: q.Queue.Topic(), Queue: q.Queue.ID()}, at)
			}
		}
		return next, nil
	case len(found) == 0: // there is nothing from the offset on, although the queue goes on
		return max(q.Offset, end), nil
	}
	return q.Offset, nil
}

// chosen collects the entries of an answer by moving them to the front of found.
type chosen struct {
	picker   *Picker
	wanted   *Scan
	maxBytes int
	found    []queue.Entry
	n, bytes int
	left     int              // bytes that may still be looked at
	damaged  []commitlog.Span // the lost parts of the log
}

// fits reports whether an entry fits into the answer. The first entry always fits.
func (c *chosen) fits(e *queue.Entry) bool {
	return c.n == 0 || c.bytes+int(e.Size) <= c.maxBytes
}

// takeFirst selects as many of the first n entries as fit into the answer, and returns how many it has examined.
func (c *chosen) takeFirst(n int) (looked int) {
	if c.damaged == nil && (n == 0 || c.found[0].Position >= c.wanted.Start) { // as a rule all stay where they are
		bytes, limit := 0, c.maxBytes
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

// lost reports whether the log has lost the message of an entry, or the message is aborted.
func (c *chosen) lost(e *queue.Entry) bool {
	return e.Size == 0 || e.Position < c.wanted.Start || commitlog.Touches(c.damaged, e.Position, 1)
}

// wantedDamage returns the offsets of the lost messages whose tags the filter accepts.
func (c *chosen) wantedDamage() (offsets []message.QueueOffset) {
	if c.damaged == nil {
		return nil
	}
	for _, e := range c.found {
		if e.Size > 0 && e.Position >= c.wanted.Start && c.wanted.Filter.MatchTag(e.Tag) && commitlog.Touches(c.damaged, e.Position, 1) {
			offsets = append(offsets, e.Offset)
		}
	}
	return offsets
}

// take selects an entry if it fits into the answer.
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

// candidates fills run with the indexes of the next entries that pass the first stage of the filter, and returns their number and where it
// stopped. Entries that retention is removing match nothing.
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

// match reads the records of a run and selects those that match. If the scan has to stop (the answer is full, the budget is spent, or an
// error occurred), end is the number of examined entries; otherwise it is negative.
func (c *chosen) match(run []int, hot bool) (end int, err error) {
	p, mayOutlive := c.picker, c.wanted.mayOutlive()
	if mayOutlive && hot {
		return run[0], store.ErrCold
	}
	p.run = p.run[:0]
	for _, i := range run {
		p.run = append(p.run, c.found[i])
	}
	p.scratch, err = p.store.AppendRecordsIn(p.Permit, p.scratch[:0], p.run, hot)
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
		raw := rest[:size]
		rest = rest[size:]
		wanted := q.Filter.MatchProperties(r.Properties)
		if wanted && mayOutlive {
			deleted, err := p.outlivesItsMessage(raw)
			if err != nil {
				return i, err
			}
			wanted = !deleted
		}
		if split {
			v := q.decide(c.found[i].Offset, r.Properties, wanted)
			if q.LeftToOther, wanted = v == StopBefore, v == Deliver; q.LeftToOther {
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

func (p *Picker) outlivesItsMessage(raw []byte) (bool, error) {
	var r message.Record
	if _, err := r.Parse(raw); err != nil {
		return false, err
	}
	return p.store.OutlivesItsMessage(&r)
}

// isForRival reports whether a message matches another member's filter, so that a pop leaves it to that member.
func (q *Scan) isForRival(props []byte) bool {
	return slices.ContainsFunc(q.Rivals, func(f *filter.Filter) bool { return f.MatchProperties(props) })
}

// Verdict is the decision of a scan on one message.
type Verdict byte

// The verdicts.
const (
	Deliver Verdict = iota
	Skip
	StopBefore // the scan stops before the message
)

// decide says what a pull of a split group does with the message at an offset, which its filter wants or not.
func (q *Scan) decide(off message.QueueOffset, props []byte, wanted bool) Verdict {
	switch {
	case !wanted:
		if q.isForRival(props) {
			return StopBefore
		}
		return Skip
	case q.Claim == nil:
		return Deliver
	}
	return q.Claim(off, props)
}
