package sample

import (
	"cmp"
	"slices"
)

// Capacity is a count with the limit at which the server refuses one more.
type Capacity struct {
	Name        string // the setting or, for a fixed limit, what is counted
	Of          string // the shard, topic or exchange that has the count, if several have one
	Used, Limit int64
}

// Use is the share of the limit that is used. A limit of 0 turns a feature off, and is never near.
func (c Capacity) Use() float64 {
	if c.Limit <= 0 {
		return 0
	}
	return float64(c.Used) / float64(c.Limit)
}

// Fullest sorts a list by name, and keeps the fullest element of each name.
func Fullest(list []Capacity) []Capacity {
	slices.SortStableFunc(list, func(a, b Capacity) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Use(), a.Use())) })
	return slices.CompactFunc(list, func(a, b Capacity) bool { return a.Name == b.Name })
}
