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
	// present lists, for each run that Narrow has read whole, which of the wanted hashes it has.
	present map[*run]map[uint64]bool
}

// Search returns a snapshot of the index. REQUIRES: the state lock, shared.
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
		if present, read := s.present[r]; r.Last < begin || r.First > end || read && !present[h.short()] {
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

// entriesPerLookup is about how many entries of a run can be scanned in the time of one lookup.
const entriesPerLookup = 100

// Narrow prepares Each for many hashes; it finds no others afterwards. Keys in memory and small runs are scanned once, not once for each hash.
func (s *Search) Narrow(hashes []Hash) {
	wanted := newHashSet(hashes)
	var kept []item
	for _, items := range s.items {
		for _, i := range items {
			if wanted.has(i.hash) {
				kept = append(kept, i)
			}
		}
	}
	s.items, s.present = blocks{kept}, map[*run]map[uint64]bool{}
	for _, r := range s.runs {
		if r.Count > entriesPerLookup*uint64(len(hashes)) {
			continue
		}
		if present, err := r.intersect(wanted); err == nil { // otherwise Each reports the damage that concerns it
			s.present[r] = present
		}
	}
}

// hashSet is a set of short hashes. The bitmap answers for most others without a search.
type hashSet struct {
	bitmap [1 << 13]uint64
	sorted []uint64
}

func newHashSet(hashes []Hash) *hashSet {
	s := &hashSet{sorted: make([]uint64, len(hashes))}
	for i, h := range hashes {
		word, bit := s.locate(h)
		*word |= bit
		s.sorted[i] = h.short()
	}
	slices.Sort(s.sorted)
	return s
}

func (s *hashSet) locate(h Hash) (word *uint64, bit uint64) {
	return &s.bitmap[h.short()/64%uint64(len(s.bitmap))], 1 << (h.short() % 64)
}

func (s *hashSet) has(h Hash) bool {
	word, bit := s.locate(h)
	if *word&bit == 0 {
		return false
	}
	_, found := slices.BinarySearch(s.sorted, h.short())
	return found
}

// intersect reads the whole run, and returns the wanted short hashes that it has.
func (r *run) intersect(wanted *hashSet) (map[uint64]bool, error) {
	present, source, items := map[uint64]bool{}, &runSource{of: r}, make([]item, sourceStep)
	for {
		n, err := source.read(items)
		if n == 0 {
			return present, err
		}
		for _, i := range items[:n] {
			if wanted.has(i.hash) {
				present[i.hash.short()] = true
			}
		}
	}
}

// Close ends the search.
func (s *Search) Close() (err error) {
	for _, r := range s.runs {
		err = errors.Join(err, r.release())
	}
	s.runs = nil
	return err
}
