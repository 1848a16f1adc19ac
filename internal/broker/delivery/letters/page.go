package letters

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// State says what an operator has done with a dead letter.
type State string

// The states.
const (
	New       State = "new"
	Resent    State = "resent"
	Dismissed State = "dismissed"
)

// Counts is the number of dead letters in each state.
type Counts struct {
	New       int64 `json:"new,omitempty"`
	Resent    int64 `json:"resent,omitempty"`
	Dismissed int64 `json:"dismissed,omitempty"`
}

// Of returns the count of a state, or the sum for any other value.
func (c Counts) Of(s State) int64 {
	switch s {
	case New:
		return c.New
	case Resent:
		return c.Resent
	case Dismissed:
		return c.Dismissed
	}
	return c.New + c.Resent + c.Dismissed
}

// Add adds other counts.
func (c *Counts) Add(o Counts) {
	c.New, c.Resent, c.Dismissed = c.New+o.New, c.Resent+o.Resent, c.Dismissed+o.Dismissed
}

func (c *Counts) count(s State, n message.QueueOffset) {
	switch s {
	case Resent:
		c.Resent += int64(n)
	case Dismissed:
		c.Dismissed += int64(n)
	default:
		c.New += int64(n)
	}
}

// run is a number of consecutive offsets with one state: four times the number, plus the state's index in runStates. Part of the on-disk format.
type run int64

var runStates = [4]State{New, Resent, Dismissed, New}

func makeRun(length message.QueueOffset, s State) run {
	return run(length)<<2 | run(slices.Index(runStates[:], s))
}

func (r run) length() message.QueueOffset { return message.QueueOffset(r >> 2) }
func (r run) state() State                { return runStates[r&3] }

// Limits of a page.
const (
	maxRuns   = 512
	pageBytes = maxRuns*12 + 512 // encoded, with its key
)

// page has the states of consecutive offsets of a queue. A stored page is shared by all readers and never changed.
type page struct {
	From   message.QueueOffset `json:"from"`
	Runs   []run               `json:"runs"`
	Counts Counts              `json:"counts"`
	// Anchor is a letter at or after the last one that is not new. Offsets start again when a topic is deleted and created, but positions do not: the page
	// counts only while the queue has this position at this offset.
	Anchor Letter `json:"anchor"`

	verified atomic.Pointer[queue.Queue] // the queue in which the anchor was found
}

// Letter locates a dead letter.
type Letter struct {
	Queue    int32               `json:"queue"`
	Offset   message.QueueOffset `json:"offset"`
	Position message.Position    `json:"position"`
}

// LetterOf returns the location of a dead letter's record.
func LetterOf(r *message.Record) Letter { return Letter{r.QueueID, r.QueueOffset, r.Position} }

// newPage makes a page of runs. It drops empty runs and joins neighbours with the same state.
func newPage(from message.QueueOffset, anchor Letter, runs []run) *page {
	p := &page{From: from, Anchor: anchor, Runs: make([]run, 0, len(runs))}
	for _, r := range runs {
		p.Counts.count(r.state(), r.length())
		if last := len(p.Runs) - 1; last >= 0 && p.Runs[last].state() == r.state() {
			p.Runs[last] = makeRun(p.Runs[last].length()+r.length(), r.state())
		} else if r.length() > 0 {
			p.Runs = append(p.Runs, r)
		}
	}
	return p
}

// until returns the first offset after the page.
func (p *page) until() message.QueueOffset { return p.From + message.QueueOffset(p.Counts.Of("")) }

// all yields each run with its first offset.
func (p *page) all() iter.Seq2[message.QueueOffset, run] {
	return func(yield func(message.QueueOffset, run) bool) {
		from := p.From
		for _, r := range p.Runs {
			if !yield(from, r) {
				return
			}
			from += r.length()
		}
	}
}

// backward is all in reverse order.
func (p *page) backward() iter.Seq2[message.QueueOffset, run] {
	return func(yield func(message.QueueOffset, run) bool) {
		from := p.until()
		for _, r := range slices.Backward(p.Runs) {
			if from -= r.length(); !yield(from, r) {
				return
			}
		}
	}
}

// with returns a copy of the page in which a letter has another state.
func (p *page) with(l Letter, s State) *page {
	runs := make([]run, 0, len(p.Runs)+2)
	for from, r := range p.all() {
		if until := from + r.length(); from <= l.Offset && l.Offset < until {
			runs = append(runs, makeRun(l.Offset-from, r.state()), makeRun(1, s), makeRun(until-l.Offset-1, r.state()))
		} else {
			runs = append(runs, r)
		}
	}
	return newPage(p.From, later(p.Anchor, l), runs)
}

// join returns the page that covers p and the page after it.
func (p *page) join(next *page) *page {
	return newPage(p.From, later(p.Anchor, next.Anchor), slices.Concat(p.Runs, next.Runs))
}

// split returns the two halves of a page.
func (p *page) split() []*page {
	first := newPage(p.From, p.Anchor, p.Runs[:len(p.Runs)/2])
	return []*page{first, newPage(first.until(), p.Anchor, p.Runs[len(p.Runs)/2:])}
}

func later(a, b Letter) Letter {
	if a.Position > b.Position {
		return a
	}
	return b
}
