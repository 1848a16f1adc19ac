package mirrorcheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Level says what a finding means for the move.
type Level string

// The levels, from the gravest.
const (
	Problem Level = "problem" // the mirror would fail, or records would be lost or skipped
	Behind  Level = "behind"  // the target lacks something that a running mirror may still bring
	Note    Level = "note"    // work by hand, or a difference that loses no record
)

// The kinds of things that findings are about.
const (
	KindTopic       = "topic"
	KindGroup       = "group"
	KindUser        = "user"
	KindTransaction = "transaction"
	KindCluster     = "cluster"
)

// A Finding is one thing that does not fit or does not agree. Names are those of Kafka's protocol.
type Finding struct {
	Level   Level  `json:"level"`
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Message string `json:"message"`
}

// A Report is the result of a comparison.
type Report struct {
	// OK is true if all findings are notes.
	OK bool `json:"ok"`
	// Full is true if all records were read, and not only the newest.
	Full       bool      `json:"full"`
	Topics     int       `json:"topics"`
	Partitions int       `json:"partitions"`
	Groups     int       `json:"groups"`
	Records    int64     `json:"records"` // of the source that were examined; of a compacted topic, Verify counts keys
	Findings   []Finding `json:"findings"`
}

// Count returns the number of findings of a level.
func (r *Report) Count(level Level) (n int) {
	for _, f := range r.Findings {
		if f.Level == level {
			n++
		}
	}
	return n
}

func (r *Report) finish() {
	order := []Level{Problem, Behind, Note}
	slices.SortFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(slices.Index(order, a.Level)-slices.Index(order, b.Level), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Message, b.Message))
	})
	r.OK = r.Count(Note) == len(r.Findings)
}

// someOf lists the first of many names.
func someOf(names []string) string {
	const shown = 10
	slices.Sort(names)
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

func counted[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
