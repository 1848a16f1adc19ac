package noderecord

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// maxLosses is how many losses of one shard are kept.
const maxLosses = 4

// Loss is an election in which a majority may have lost the end of a shard's log. What was acknowledged behind Position, if anything, is missing.
type Loss struct {
	Shard    string    `json:"shard"`
	Epoch    int       `json:"epoch,omitempty"` // tells the shard from a later one of its name
	Elected  time.Time `json:"elected"`
	Entry    uint64    `json:"entry"`            // the last one that was left
	Position int64     `json:"position"`         // where that ends
	Written  time.Time `json:"written,omitzero"` // of that entry, if it is known
}

// String describes the loss in a sentence for the operator.
func (l Loss) String() string {
	const form = "2006-01-02T15:04:05.000Z07:00"
	text := fmt.Sprintf("%s may have lost messages: on %s it went on with the most complete log that was left. That ended at position %d", l.Shard, l.Elected.Format(form), l.Position)
	if !l.Written.IsZero() {
		text += ", written " + l.Written.Format(form)
	}
	return text
}

// MergeLosses merges two lists, and returns the most recent losses of each shard, oldest first.
func MergeLosses(a, b []Loss) (kept []Loss) {
	all := slices.Concat(a, b)
	order := func(a, b Loss) int { return cmp.Or(a.Elected.Compare(b.Elected), cmp.Compare(a.Shard, b.Shard)) }
	slices.SortStableFunc(all, order) // of two reports of one loss, the first stays
	count := map[string]int{}
	for _, l := range slices.Backward(slices.CompactFunc(all, func(a, b Loss) bool { return order(a, b) == 0 })) {
		if count[l.Shard]++; count[l.Shard] <= maxLosses {
			kept = append(kept, l)
		}
	}
	slices.Reverse(kept)
	return kept
}
