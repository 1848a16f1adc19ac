package noderecord

import (
	"fmt"
	"slices"
	"time"
)

const (
	// repairKept is how long a node remembers its repairs of a part after the last one.
	repairKept = 30 * 24 * time.Hour
	// maxCause bounds the characters of a cause, because each status carries it.
	maxCause = 300
)

// PartRecord is the Repair.Part of the node's own record.
const PartRecord = "record"

// Repair sums up a node's repairs of one part of one shard. None of them has lost anything.
type Repair struct {
	Node  string    `json:"node,omitempty"` // its address; not stored
	Shard string    `json:"shard"`
	Part  string    `json:"part" doc:"log, views, vote, replica (all files, by a snapshot) or record (the node's file of its cluster)."`
	Count int64     `json:"count"`
	Bytes int64     `json:"bytes,omitempty" doc:"Of the log that were restored."`
	Time  time.Time `json:"time" doc:"Of the last repair."`
	Cause string    `json:"cause" doc:"Of the last repair."`
}

// String describes the repairs in a sentence for the operator.
func (r Repair) String() string {
	amount := fmt.Sprintf("%d times", r.Count)
	if r.Count == 1 {
		amount = "once"
	}
	if r.Bytes > 0 {
		amount += fmt.Sprintf(" (%d bytes)", r.Bytes)
	}
	return fmt.Sprintf("%s has repaired its %s of %s %s, last on %s: %s", r.Node, r.Part, r.Shard, amount, r.Time.UTC().Format(time.RFC3339), r.Cause)
}

// Repairs are the repairs of a node, the most recent last. A list is replaced, never changed.
type Repairs []Repair

// With returns the list with further repairs added.
func (all Repairs) With(r Repair) Repairs {
	r.Cause = fmt.Sprintf("%.*s", maxCause, r.Cause)
	all = all.Recent(r.Time)
	if i := slices.IndexFunc(all, func(o Repair) bool { return o.Shard == r.Shard && o.Part == r.Part }); i >= 0 {
		r.Count, r.Bytes = r.Count+all[i].Count, r.Bytes+all[i].Bytes
		all = slices.Delete(all, i, i+1)
	}
	return append(all, r)
}

// Recent returns a copy of the list without the parts that have needed no repair for 30 days.
func (all Repairs) Recent(now time.Time) Repairs {
	return slices.DeleteFunc(slices.Clone(all), func(r Repair) bool { return now.Sub(r.Time) > repairKept })
}
