package history

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Span is the time that a point stands for, in Unix milliseconds: after From, up to and including To. It identifies the point's file.
type Span struct{ From, To int64 }

func (s Span) covers(other Span) bool { return s.From <= other.From && other.To <= s.To }

func (s Span) coveredBy(spans []Span) bool {
	return slices.ContainsFunc(spans, func(other Span) bool { return other.covers(s) })
}

func (s Span) compare(other Span) int {
	return cmp.Or(cmp.Compare(s.To, other.To), cmp.Compare(s.From, other.From))
}

// expired is also true of a span that a wrong clock has put into the future.
func (s Span) expired(now int64) bool {
	return s.To <= now-Retention.Milliseconds() || s.To > now+maxPause.Milliseconds()
}

const fileSuffix = ".gz"

func (s Span) fileName() string { return fmt.Sprintf("%d-%d%s", s.From, s.To, fileSuffix) }

// parseFileName reports false for a file that is not a point.
func parseFileName(name string) (s Span, ok bool) {
	from, to, _ := strings.Cut(strings.TrimSuffix(name, fileSuffix), "-")
	s.From, _ = strconv.ParseInt(from, 10, 64) // the comparison of the names finds errors
	s.To, _ = strconv.ParseInt(to, 10, 64)
	return s, s.From < s.To && s.fileName() == name
}
