package dedup

import "sync"

// recentSet is a bounded set of the most recently added keys. It keeps two generations, each of half its capacity, and drops the old
// generation when the new one is full.
type recentSet struct {
	mu             sync.Mutex
	generationSize int
	new, old       map[string]struct{}
}

func newRecentSet(capacity int) *recentSet {
	return &recentSet{generationSize: capacity / 2, new: map[string]struct{}{}}
}

func (r *recentSet) has(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, found := r.new[key]; found {
		return true
	}
	_, found := r.old[key]
	return found
}

func (r *recentSet) add(key string) {
	if r.generationSize == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.new) >= r.generationSize {
		r.old, r.new = r.new, make(map[string]struct{}, r.generationSize)
	}
	r.new[key] = struct{}{}
}
