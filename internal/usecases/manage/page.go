package manage

import (
	"cmp"
	"sort"
)

// Page sizes, in items.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)

// Paging asks for a part of a list.
type Paging struct {
	Cursor string `query:"cursor" doc:"The field next of the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// PageSize is Limit within its bounds, or the default.
func (p Paging) PageSize() int { return min(cmp.Or(max(p.Limit, 0), DefaultLimit), MaxLimit) }

// Page is a part of a list.
type Page[T any] struct {
	Items   []T      `json:"items"`
	Next    string   `json:"next,omitempty" doc:"The cursor of the next page; absent on the last. A page may be short, or empty, and still have one."`
	Total   int      `json:"total,omitempty" doc:"The length of the list, where that is known."`
	Missing []string `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// PageOf cuts a page out of a list that is sorted by a unique key. The cursor is the last key, so changes of the list skip and repeat nothing.
func PageOf[T any](sorted []T, p Paging, key func(T) string) Page[T] {
	rest := sorted[sort.Search(len(sorted), func(i int) bool { return key(sorted[i]) > p.Cursor }):]
	n := min(len(rest), p.PageSize())
	page := Page[T]{Items: append([]T{}, rest[:n]...), Total: len(sorted)}
	if n < len(rest) {
		page.Next = key(rest[n-1])
	}
	return page
}
