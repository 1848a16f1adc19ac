package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The winner of an election that may have lost entries notes that in its record, and the others copy it from there. So it is shown without a majority too.

const (
	maxLosses = 4 // of one shard
	lossShown = 30 * 24 * time.Hour
)

// Loss is an election in which a majority may have lost the end of a shard's log. What was acknowledged behind Position, if anything, is missing.
type Loss struct {
	Shard    string    `json:"shard"`
	Elected  time.Time `json:"elected"`
	Entry    uint64    `json:"entry"`            // the last one that was left
	Position int64     `json:"position"`         // where that ends
	Written  time.Time `json:"written,omitzero"` // of that entry, if it is known
}

// String is a sentence for the operator.
func (l Loss) String() string {
	const form = "2006-01-02T15:04:05.000Z07:00"
	text := fmt.Sprintf("%s may have lost messages: on %s it went on with the most complete log that was left. That ended at position %d", l.Shard, l.Elected.Format(form), l.Position)
	if !l.Written.IsZero() {
		text += ", written " + l.Written.Format(form)
	}
	return text
}

// reportLoss notes the loss that this replica has found, if that is news.
func (r *Replica) reportLoss() {
	sh := r.shard.Load()
	found := sh.Status().Loss
	if found == r.reported {
		return
	}
	l := Loss{Shard: r.name, Elected: time.UnixMilli(found.Elected).UTC(), Entry: found.Entry, Position: int64(found.End)}
	if ms := found.Written(sh.Log()); ms != 0 {
		l.Written = time.UnixMilli(ms).UTC()
	}
	if r.node.keepLosses(l) {
		r.reported = found
	}
}

// keepLosses adds losses to the record, and says whether they are on the disk.
func (n *Node) keepLosses(losses ...Loss) bool {
	if len(losses) == 0 {
		return true
	}
	err := n.commit(func(r *Record) { r.Losses = mergeLosses(r.Losses, losses) })
	if err != nil {
		n.opts.Throttled.Warn("the report of a possible loss cannot be saved; it is tried again", "error", err)
	}
	return err == nil
}

// mergeLosses lists the newest ones of each shard, oldest first.
func mergeLosses(a, b []Loss) (kept []Loss) {
	all := slices.Concat(a, b)
	order := func(a, b Loss) int { return cmp.Or(a.Elected.Compare(b.Elected), cmp.Compare(a.Shard, b.Shard)) }
	slices.SortFunc(all, order)
	count := map[string]int{}
	for _, l := range slices.Backward(slices.CompactFunc(all, func(a, b Loss) bool { return order(a, b) == 0 })) {
		if count[l.Shard]++; count[l.Shard] <= maxLosses {
			kept = append(kept, l)
		}
	}
	slices.Reverse(kept)
	return kept
}

// recentLosses is Status.Losses.
func recentLosses(own []Loss, found map[uint64]sighting) []Loss {
	all := slices.Clone(own)
	for _, s := range found {
		if s.err == nil {
			all = mergeLosses(all, s.Losses)
		}
	}
	return slices.DeleteFunc(all, func(l Loss) bool { return time.Since(l.Elected) > lossShown })
}
