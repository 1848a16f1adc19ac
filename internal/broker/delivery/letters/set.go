package letters

import (
	"iter"
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/message"
)

// Set is the states of a group's dead letters in one shard, at one moment. It has a Queue for each queue of the dead-letter topic, by queue ID.
type Set []Queue

// Queue contains the states of the dead letters in one queue.
type Queue struct {
	store.Window
	pages []*page // cover the window without gaps; the first may begin before it
}

// extend covers the offsets from the last page up to an offset with new letters.
func (q *Queue) extend(until message.QueueOffset) {
	from := q.Low
	if len(q.pages) > 0 {
		from = q.pages[len(q.pages)-1].until()
	}
	if from < until {
		q.pages = append(q.pages, newPage(from, Letter{}, []run{makeRun(until-from, New)}))
	}
}

// find returns the index of the first page that ends after an offset.
func (q *Queue) find(at message.QueueOffset) int {
	return sort.Search(len(q.pages), func(i int) bool { return q.pages[i].until() > at })
}

// Counts counts the letters that are stored.
func (s Set) Counts() (c Counts) {
	for i := range s {
		q := &s[i]
		for _, p := range q.pages[q.find(q.Low):] {
			if p.From >= q.Low {
				c.Add(p.Counts)
				continue
			}
			for from, r := range p.all() {
				c.count(r.state(), max(from+r.length()-max(from, q.Low), 0))
			}
		}
	}
	return c
}

// StateOf returns the state of a letter. A letter that is younger than the set is new.
func (s Set) StateOf(l Letter) State {
	if int(l.Queue) >= len(s) {
		return New
	}
	q := &s[l.Queue]
	if i := q.find(l.Offset); i < len(q.pages) {
		for from, r := range q.pages[i].all() {
			if from <= l.Offset && l.Offset < from+r.length() {
				return r.state()
			}
		}
	}
	return New
}

// From yields the spans of offsets with a state, from an offset on. The end of each span is excluded.
func (q *Queue) From(at message.QueueOffset, s State) iter.Seq2[message.QueueOffset, message.QueueOffset] {
	at = max(at, q.Low)
	return func(yield func(from, until message.QueueOffset) bool) {
		for _, p := range q.pages[q.find(at):] {
			if p.Counts.Of(s) == 0 {
				continue
			}
			for from, r := range p.all() {
				if until := from + r.length(); r.state() == s && until > at && !yield(max(from, at), until) {
					return
				}
			}
		}
	}
}

// Backward yields the spans of offsets with a state, the last one first.
func (q *Queue) Backward(s State) iter.Seq2[message.QueueOffset, message.QueueOffset] {
	return func(yield func(from, until message.QueueOffset) bool) {
		for _, p := range slices.Backward(q.pages) {
			if p.Counts.Of(s) == 0 {
				continue
			}
			for from, r := range p.backward() {
				if until := from + r.length(); r.state() == s && until > q.Low && !yield(max(from, q.Low), until) {
					return
				}
			}
		}
	}
}

// Last returns the offset of the newest letter with a state.
func (q *Queue) Last(s State) (message.QueueOffset, bool) {
	for _, until := range q.Backward(s) {
		return until - 1, true
	}
	return 0, false
}
