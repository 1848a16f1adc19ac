package filter

import (
	"slices"

	"github.com/metaqio/metaq/internal/filter/sql"
	"github.com/metaqio/metaq/message"
)

// Filter is a parsed expression. The zero value matches everything. Immutable.
type Filter struct {
	tags      []string
	codes     []int32 // hashes of tags, sorted
	condition *sql.Expression
}

// All reports whether every message matches.
func (f *Filter) All() bool { return len(f.codes) == 0 && f.condition == nil }

// Tags lists the tags that match, sorted and each once; none for a filter that is not by tags.
func (f *Filter) Tags() []string { return slices.Compact(slices.Sorted(slices.Values(f.tags))) }

// MatchTag is the first stage of matching: it checks the tag hash from the queue index. It may give false positives, but no false
// negatives.
func (f *Filter) MatchTag(hash int32) bool {
	if len(f.codes) == 0 {
		return true
	}
	if len(f.codes) <= 8 {
		return slices.Contains(f.codes, hash)
	}
	_, ok := slices.BinarySearch(f.codes, hash)
	return ok
}

// MatchProperties is the second, exact stage of matching: it checks a message's properties.
func (f *Filter) MatchProperties(props []byte) bool {
	if f.condition != nil {
		return f.condition.Match(props)
	}
	if len(f.tags) == 0 {
		return true
	}
	tag, ok := message.Property(props, message.PropertyTags)
	if !ok {
		return false
	}
	return slices.Contains(f.tags, string(tag))
}

// Weight returns the maximum number of times that MatchProperties scans the properties.
func (f *Filter) Weight() int {
	switch {
	case f.condition != nil:
		return f.condition.Weight()
	case len(f.tags) > 0:
		return 1
	}
	return 0
}
