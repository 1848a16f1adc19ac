package torture

import (
	"math/rand/v2"
	"sync"
	"time"
)

// random is the source of all choices of a run.
type random struct {
	lock   sync.Mutex
	source *rand.Rand
}

func (r *random) below(n int) int {
	r.lock.Lock()
	defer r.lock.Unlock()
	return r.source.IntN(n)
}

func (r *random) oneIn(n int) bool { return r.below(n) == 0 }

// upTo returns a duration below limit, in whole milliseconds.
func (r *random) upTo(limit time.Duration) time.Duration {
	return time.Duration(r.below(int(limit.Milliseconds()))) * time.Millisecond
}

func pick[T any](r *random, from ...T) T { return from[r.below(len(from))] }

// subset keeps each element with a probability of one half, and at least one.
func subset[T any](r *random, from []T) (chosen []T) {
	for _, element := range from {
		if r.oneIn(2) {
			chosen = append(chosen, element)
		}
	}
	if len(chosen) == 0 && len(from) > 0 {
		return []T{pick(r, from...)}
	}
	return chosen
}

// sample returns up to count different elements.
func sample[T any](r *random, from []T, count int) []T {
	chosen := append([]T(nil), from...)
	for len(chosen) > count {
		i := r.below(len(chosen))
		chosen = append(chosen[:i], chosen[i+1:]...)
	}
	return chosen
}
