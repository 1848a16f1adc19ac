package takeover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const timeForm = "2006-01-02T15:04:05.000Z07:00"

// Statement says what a planned takeover keeps and what may be missing, a line each. shards names all that the survivors know of.
func (t *Takeover) Statement(shards []string) (lines []string) {
	for _, shard := range shards {
		f := t.Fork(shard)
		lines = append(lines, f.String())
		if len(f.Voters) == 1 && len(t.Nodes) > 1 {
			lines = append(lines, shard+" has a single copy until another survivor has copied it")
		}
	}
	if len(t.GivenUp) > 0 {
		lines = append(lines, fmt.Sprintf("given up for good: %s. `metaq cluster salvage` gets missing messages from their data folders", strings.Join(t.GivenUp, ", ")))
	}
	return append(lines,
		"missing may also be offsets, decisions on transactions and administrative changes. Consumers may get messages again, and new messages take the offsets of missing ones",
		"if those nodes are only cut off, they keep serving their clients and firing timers until they reach a survivor: stop them, or keep clients away")
}

// String describes the fork in a sentence for the operator.
func (f Fork) String() string {
	if f.Source == "" || f.Index == 0 {
		return f.Shard + ": no survivor has an entry of it, so ALL its messages are missing"
	}
	text := fmt.Sprintf("%s: the log of %s is kept, up to entry %d of term %d, position %d. What was acknowledged after %s is missing",
		f.Shard, f.Source, f.Index, f.Term, f.Position, f.Written.Format(timeForm))
	if !f.Committed.IsZero() {
		text += fmt.Sprintf(". Its last entries may not have been committed: if the shard's leader has changed, the loss may begin at %s", f.Committed.Format(timeForm))
	}
	return text
}

// Messages returns the number of messages that were salvaged.
func (t *Takeover) Messages() (n int64) {
	for _, s := range t.Salvaged {
		n += s.Messages
	}
	return n
}

// Unfenced returns the nodes that the takeover has abandoned and that have not been reached since.
func (t *Takeover) Unfenced() []string {
	return slices.DeleteFunc(slices.Clone(t.GivenUp), func(address string) bool {
		return slices.Contains(t.Fenced, address) || slices.Contains(t.Rejoined, address)
	})
}

// String reports a takeover that has happened, in several lines.
func (t *Takeover) String() string {
	lines := []string{fmt.Sprintf("%s took over on %s", strings.Join(t.Addresses(), ", "), t.Time.Format(timeForm))}
	if !t.Complete {
		lines[0] += ", and not all shards have had a leader since"
	}
	for _, f := range t.Forks {
		lines = append(lines, f.String())
	}
	if len(t.Adopted) > 0 {
		lines = append(lines, "topics that the control shard lacked, and has taken from other shards: "+strings.Join(t.Adopted, ", "))
	}
	if len(t.Fenced) > 0 {
		lines = append(lines, "fenced: "+strings.Join(t.Fenced, ", "))
	}
	if rest := t.Unfenced(); len(rest) > 0 {
		lines = append(lines, "not in reach since, so they may still serve: "+strings.Join(rest, ", "))
	}
	var counts []string
	for _, shard := range slices.Sorted(maps.Keys(t.Salvaged)) {
		counts = append(counts, fmt.Sprintf("%d of %s", t.Salvaged[shard].Messages, shard))
	}
	if len(counts) == 0 {
		lines = append(lines, "nothing is salvaged yet: see `metaq cluster salvage`")
	} else {
		lines = append(lines, "salvaged messages: "+strings.Join(counts, ", "))
	}
	return strings.Join(lines, "\n  ")
}
