package torture

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// SeedsToReachAll is the number of simulated seeds from which on a test fails if a feature, a fault or a pair was never reached,
// and for [Coverage.Shortfalls].
const SeedsToReachAll = 200

// Total sums the reports of several seeds.
type Total struct {
	Coverage Coverage

	seeds           int
	played          time.Duration
	events, reached map[string]int
}

// NewTotal returns an empty sum.
func NewTotal() *Total {
	return &Total{Coverage: Coverage{}, events: map[string]int{}, reached: map[string]int{}}
}

// Add counts a run that has lasted so long.
func (t *Total) Add(r Report, played time.Duration) {
	t.seeds, t.played = t.seeds+1, t.played+played
	t.Coverage.add(r.Coverage)
	for kind, count := range r.Events {
		t.events[kind] += count
	}
	for name, count := range r.Reached {
		t.reached[name] += count
	}
}

// Missed lists the features, the faults, and the pairs of a fault and an operation that no simulated run has reached.
func (t *Total) Missed(faults []Fault) []string {
	names := []string{calmName}
	for _, f := range features {
		if !f.java {
			names = append(names, f.name)
		}
	}
	for _, fault := range faults {
		names = append(names, fault.Name)
		for _, f := range features {
			if f.produce == nil && f.consume == nil && fault.Traits.MayOverlap(f.traits, false) {
				names = append(names, pair(fault.Name, f.name))
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return t.reached[name] > 0 })
}

// MissedPairs lists the pairs among [Total.Missed], each as a value for [Options.With].
func (t *Total) MissedPairs(faults []Fault) (pairs [][]string) {
	for _, name := range t.Missed(faults) {
		if parts := strings.Split(name, pairSeparator); len(parts) == 2 {
			pairs = append(pairs, parts)
		}
	}
	return pairs
}

// String gives the counts; of the pairs, only their number.
func (t *Total) String() string {
	single := maps.Clone(t.reached)
	maps.DeleteFunc(single, func(name string, _ int) bool { return strings.Contains(name, pairSeparator) })
	return fmt.Sprintf("%d seeds, %s\nevents: %s\nreached: %s, and %d pairs of a fault and an operation\n%s",
		t.seeds, t.played, listCounts(t.events), listCounts(single), len(t.reached)-len(single), t.Coverage)
}

func listCounts(counts map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(name, " ", counts[name]))
	}
	return strings.Join(parts, ", ")
}
