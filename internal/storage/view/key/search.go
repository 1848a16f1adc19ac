package key

import (
	"errors"
	"slices"

	"github.com/metaqio/metaq/message"
)

// Search is the index as it was at one moment. It may read the disk, needs no lock, and must be closed.
type Search struct {
	items blocks // in memory
	runs  []*run
}

// Search takes down the index as it is now. REQUIRES: the state lock, shared.
func (v *View) Search() *Search {
	s := &Search{items: slices.Concat(v.writing, v.fresh), runs: slices.Clone(v.runs)}
	for _, r := range s.runs {
		r.users.Add(1)
	}
	return s
}

// Each calls f for the positions of messages that may have the key whose hash is h,
// the newest first, until f returns false. Only those between two store times (ms)
// are asked for; others may be among them, as may be messages with another key.
func (s *Search) Each(h Hash, begin, end int64, f func(message.Position) bool) error {
	for _, items := range slices.Backward(s.items) {
		for _, i := range slices.Backward(items) {
			if i.hash == h && !f(i.pos) {
				return nil
			}
		}
	}
	for _, r := range slices.Backward(s.runs) {
		if r.Last < begin || r.First > end {
			continue
		}
		more, err := r.each(h.short(), f)
		if err != nil {
			r.unread.Store(true)
		}
		if !more || err != nil {
			return err
		}
	}
	return nil
}

// Narrow keeps only some hashes in memory, so that Each does not pass over all other keys once for each of them.
func (s *Search) Narrow(hashes []Hash) {
	wanted := make(map[Hash]bool, len(hashes))
	for _, h := range hashes {
		wanted[h] = true
	}
	var kept []item
	for _, items := range s.items {
		for _, i := range items {
			if wanted[i.hash] {
				kept = append(kept, i)
			}
		}
	}
	s.items = blocks{kept}
}

// Close ends the search.
func (s *Search) Close() (err error) {
	for _, r := range s.runs {
		err = errors.Join(err, r.release())
	}
	s.runs = nil
	return err
}
