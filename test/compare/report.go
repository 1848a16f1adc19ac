package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// A record is one line of the raw results: a note on the set-up, or a run. Round 0 is a warm-up and does not count.
type record struct {
	Note   string `json:"note,omitempty"`
	Round  int    `json:"round,omitempty"`
	Load   string `json:"load,omitempty"`
	Target string `json:"target,omitempty"`
	Error  string `json:"error,omitempty"`
	measurement
}

func (r record) String() string {
	switch {
	case r.Note != "":
		return r.Note
	case r.Error != "":
		return fmt.Sprintf("%s failed in round %d of %s: %s", r.Target, r.Round, r.Load, strings.Join(strings.Fields(r.Error), " "))
	}
	line := fmt.Sprintf("round %d  %-12s  %-14s %9s/s  server %6.2f µs %4.0f MiB  client %6.2f µs %4.0f MiB  other work %2.0f %%",
		r.Round, r.Load, r.Target, thousands(r.Rate), r.ServerCPU, r.ServerMiB, r.ClientCPU, r.ClientMiB, 100*r.Others)
	if r.P99 > 0 {
		line += fmt.Sprintf("  p99 %.1f ms", r.P99/1000)
	}
	if r.Declared > 0 {
		line += fmt.Sprintf("  declared in %.1f s with %.0f MiB", r.Declared, r.DeclaredMiB)
	}
	return line
}

func readRecords(name string) (records []record, err error) {
	text, err := os.ReadFile(name)
	for line := range strings.Lines(string(text)) {
		var r record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		records = append(records, r)
	}
	return records, err
}

func machine() string {
	find := func(file, pattern string) string {
		text, _ := os.ReadFile(file) // then it is unknown
		if m := regexp.MustCompile(pattern).FindSubmatch(text); m != nil {
			return string(m[1])
		}
		return "unknown"
	}
	kib, _ := strconv.Atoi(find("/proc/meminfo", `MemTotal:\s*(\d+)`))
	return fmt.Sprintf("Machine: %d cores of %s, %d GiB of memory, Linux %s.",
		runtime.NumCPU(), find("/proc/cpuinfo", `model name\s*: (.*)`), kib>>20, find("/proc/sys/kernel/osrelease", `^(\d+\.\d+)`))
}

// runs are the counted runs of one load on one target.
type runs []record

func runsOf(records []record, load, target string) (list runs) {
	for _, r := range records {
		if r.Load == load && r.Target == target && r.Round > 0 && r.Error == "" {
			list = append(list, r)
		}
	}
	return list
}

func rate(r record) float64 { return r.Rate }

// tail is the highest percentile of the latency; PerfTest has no p99.9.
func tail(r record) float64 { return cmp.Or(r.P999, r.P99) }

func (list runs) values(of func(record) float64) (values sample) {
	for _, r := range list {
		values = append(values, of(r))
	}
	return values
}

// ratios pairs runs of the same round, which cancels slow changes of the machine's speed.
func (list runs) ratios(base runs, of func(record) float64) (values sample) {
	for _, r := range list {
		if i := slices.IndexFunc(base, func(b record) bool { return b.Round == r.Round }); i >= 0 && of(base[i]) > 0 {
			values = append(values, of(r)/of(base[i]))
		}
	}
	return values
}

func (list runs) cpu() string {
	return fmt.Sprintf("%.2f + %.2f",
		list.values(func(r record) float64 { return r.ServerCPU }).median(), list.values(func(r record) float64 { return r.ClientCPU }).median())
}

type sample []float64

func (s sample) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// show gives the median and the range.
func (s sample) show(format func(float64) string) string {
	if len(s) == 0 {
		return ""
	}
	return fmt.Sprintf("%s (%s to %s)", format(s.median()), format(slices.Min(s)), format(slices.Max(s)))
}

func decimals(v float64) string { return fmt.Sprintf("%.2f", v) }

// thousands rounds to three digits, since more would be noise.
func thousands(v float64) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", v), 64)
	text := fmt.Sprintf("%.0f", rounded)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func report(w io.Writer, records []record, against string) {
	fmt.Fprint(w, "## Set-up\n\n")
	for _, r := range records {
		if r.Note != "" || r.Error != "" {
			fmt.Fprintln(w, "-", r)
		}
	}
	fmt.Fprint(w, "\nFigures are medians, with the range in brackets. Ratios are taken within each round. Processor time is for one message.\n")
	for _, l := range loads {
		table(w, l.title, loadRows(records, l, against))
	}
	table(w, "Summary", summaryRows(records))
	for _, s := range goalSets {
		table(w, s.title, goalRows(records, s.goals))
	}
}

func loadRows(records []record, l load, against string) [][]string {
	rows := [][]string{{"Target", "Messages per second", "To " + against, "Server + client, µs", "Other work"}}
	if l.headline() {
		rows[0] = append(rows[0], "Server + client, MiB")
	}
	switch l.queues {
	case manyQueues:
		rows[0] = append(rows[0], "Declaring, s", "Server meanwhile, MiB")
	case temporaryQueues:
		rows[0][1] = "Queues per second"
	}
	timed := slices.ContainsFunc(records, func(r record) bool { return r.Load == l.name && r.P50 > 0 })
	if timed {
		rows[0] = append(rows[0], "p50, ms", "p99, ms")
		if l.queues == noQueues {
			rows[0] = append(rows[0], "p99.9, ms")
		}
	}
	for _, t := range targets {
		list := runsOf(records, l.name, t.name)
		if len(list) == 0 {
			continue
		}
		row := []string{
			t.name, list.values(rate).show(thousands), list.ratios(runsOf(records, l.name, against), rate).show(decimals), list.cpu(),
			fmt.Sprintf("%.0f %%", 100*list.values(func(r record) float64 { return r.Others }).median()),
		}
		if l.headline() {
			row = append(row, fmt.Sprintf("%.0f + %.0f",
				list.values(func(r record) float64 { return r.ServerMiB }).median(), list.values(func(r record) float64 { return r.ClientMiB }).median()))
		}
		if l.queues == manyQueues {
			row = append(row, list.values(func(r record) float64 { return r.Declared }).show(decimals),
				list.values(func(r record) float64 { return r.DeclaredMiB }).show(thousands))
		}
		if timed {
			ms := func(us float64) string { return decimals(us / 1000) }
			row = append(row, ms(list.values(func(r record) float64 { return r.P50 }).median()))
			if l.queues == noQueues {
				row = append(row, ms(list.values(func(r record) float64 { return r.P99 }).median()))
			}
			row = append(row, list.values(tail).show(ms))
		}
		rows = append(rows, row)
	}
	return rows
}

func goalRows(records []record, goals []goal) [][]string {
	rows := [][]string{{"Load", "Targets", "Ratio", "Goal", "Rounds", "Server + client, µs", "The other's, µs"}}
	for _, g := range goals {
		ours, theirs, of := runsOf(records, g.load, g.target), runsOf(records, g.load, g.against), rate
		if g.tail {
			of = tail
		}
		if ratios := ours.ratios(theirs, of); len(ratios) > 0 {
			rows = append(rows, []string{
				g.title, g.target + " to " + g.against, ratios.show(decimals), g.verdict(ratios.median()), strconv.Itoa(len(ratios)), ours.cpu(), theirs.cpu(),
			})
		}
	}
	return rows
}

func (g goal) verdict(ratio float64) string {
	sign, met := "≥", ratio >= g.ratio
	if g.tail {
		sign, met = "≤", ratio <= g.ratio
	}
	switch {
	case g.ratio == 0:
		return ""
	case met:
		return fmt.Sprintf("%s %g, met", sign, g.ratio)
	}
	return fmt.Sprintf("%s %g, missed", sign, g.ratio)
}

// table prints rows, of which the first is the header, if there are any others.
func table(w io.Writer, title string, rows [][]string) {
	if len(rows) < 2 {
		return
	}
	fmt.Fprintf(w, "\n## %s\n\n", title)
	for i, row := range rows {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			fmt.Fprintf(w, "| --- |%s\n", strings.Repeat(" ---: |", len(row)-1))
		}
	}
}
