package torture

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// maxExcused has all rules, each with the percentage of its cases that a long series may excuse. README.md repeats the limits.
var maxExcused = map[string]int{
	"stored": 30, "stored once": 15, "never visible": 2, "offsets": 5, "all or nothing": 5, "incarnation": 5,
	"key order": 40, "handled in order": 10, "order across queues": 70, "send order": 5, "poll order": 10, "poll skip": 35,
	"delivered": 30, "dead letter": 70, "reset": 45, "not early": 15, "lease": 50, "acknowledged": 65, "duplicate": 80,
	"XA": 5, "rules": 5, "loss": 10, "backup": 50, "export": 25, "archive": 2, "import": 0, "takeover": 0, "drain": 0,
	"purge": 40, "shrink": 50, "exactly once": 15, "routed": 30, "routed once": 15, "routed in order": 15,
	"redelivered": 95, "queue order": 80, "temporary": 15,
}

// Coverage counts the cases of each rule by their excuse. A case is excused if it would have passed with a wrong result.
type Coverage map[string]map[excuse]Cases

// Cases is a count of them.
type Cases struct {
	All       int
	Anomalous int // that would be violations without the excuse
}

func (c Coverage) count(rule string, why excuse, more Cases) {
	if c[rule] == nil {
		c[rule] = map[excuse]Cases{}
	}
	cases := c[rule][why]
	c[rule][why] = Cases{cases.All + more.All, cases.Anomalous + more.Anomalous}
}

// breaks counts a case of a rule, and reports whether the case is a violation.
func (c Coverage) breaks(rule string, anomalous bool, why excuse) bool {
	cases := Cases{All: 1}
	if anomalous {
		cases.Anomalous = 1
	}
	c.count(rule, why, cases)
	return anomalous && why == noExcuse
}

// excuseAny counts checked cases as excused, for the unused rest of an excuse that is limited by number.
func (c Coverage) excuseAny(rule string, why excuse, rest int) {
	if n := min(rest, c[rule][noExcuse].All); n > 0 {
		c.count(rule, noExcuse, Cases{All: -n})
		c.count(rule, why, Cases{All: n})
	}
}

func (c Coverage) add(other Coverage) {
	for rule, byExcuse := range other {
		for why, cases := range byExcuse {
			c.count(rule, why, cases)
		}
	}
}

// share returns the number of a rule's cases, and the percentage that is excused.
func (c Coverage) share(rule string) (all int, excused float64) {
	for _, cases := range c[rule] {
		all += cases.All
	}
	return all, 100 * float64(all-c[rule][noExcuse].All) / float64(max(all, 1))
}

// Shortfalls lists the rules that never applied, or were excused too often for a long series.
func (c Coverage) Shortfalls() (list []string) {
	for _, rule := range slices.Sorted(maps.Keys(maxExcused)) {
		if all, excused := c.share(rule); all == 0 {
			list = append(list, fmt.Sprintf("the rule %q never applied", rule))
		} else if excused > float64(maxExcused[rule]) {
			list = append(list, fmt.Sprintf("the rule %q was excused for %.1f %% of %d cases, and the limit is %d %%", rule, excused, all, maxExcused[rule]))
		}
	}
	return list
}

// String is a table with a row for each rule.
func (c Coverage) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "rule\tcases\tchecked\texcused\tby cause (of which needed the excuse)")
	for _, rule := range slices.Sorted(maps.Keys(maxExcused)) {
		var causes []string
		for _, why := range slices.Sorted(maps.Keys(c[rule])) {
			if why != noExcuse {
				causes = append(causes, fmt.Sprintf("%s %d (%d)", why, c[rule][why].All, c[rule][why].Anomalous))
			}
		}
		all, excused := c.share(rule)
		fmt.Fprintf(table, "%s\t%d\t%d\t%.1f %%\t%s\n", rule, all, c[rule][noExcuse].All, excused, strings.Join(causes, ", "))
	}
	_ = table.Flush() // a builder does not fail
	return text.String()
}
