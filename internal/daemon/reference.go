package daemon

import (
	"fmt"
	"slices"
	"strings"
)

// Reference returns the documentation of all settings as Markdown: a table for each group.
func Reference() string {
	var b strings.Builder
	group := ""
	for _, t := range Table {
		if t.Group != group {
			group = t.Group
			fmt.Fprintf(&b, "\n## %s\n\n| Setting | Default | Range | Description | RocketMQ key |\n| --- | --- | --- | --- | --- |\n", group)
		}
		help := t.Help
		if t.Unit != "" && t.Unit != "bytes" && t.Unit != portUnit { // the page explains sizes and ports once
			help += " (" + t.Unit + ")"
		}
		if t.Reloadable {
			help += " *Reloadable.*"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", t.Name, code(t.Default), t.bounds, help, code(t.RocketMQ...))
	}
	return strings.TrimPrefix(b.String(), "\n")
}

// ForeignReference returns Markdown tables of the RocketMQ keys that map to no setting. It leaves out those that are merely not needed,
// which the log and `metaq doctor` explain.
func ForeignReference() string {
	var b strings.Builder
	b.WriteString("These keys prevent the start, unless their value is harmless, as in `enableDLegerCommitLog=false`:\n\n")
	writeForeign(&b, guarded, "Reason")
	b.WriteString("\nThese keys move or bound data in RocketMQ. They are ignored, with a warning unless they have RocketMQ's default:\n\n")
	writeForeign(&b, warned, "In MetaQ")
	var applied []string
	for _, row := range foreignRows(passed) {
		applied = append(applied, row.keys...)
	}
	fmt.Fprintf(&b, "\nThe name server applies these as RocketMQ's does: %s.\n", code(applied...))
	return b.String()
}

func writeForeign(b *strings.Builder, v verdict, column string) {
	fmt.Fprintf(b, "| Keys | %s |\n| --- | --- |\n", column)
	for _, row := range foreignRows(v) {
		fmt.Fprintf(b, "| %s | %s |\n", code(row.keys...), row.reason)
	}
}

func code(words ...string) string {
	var parts []string
	for _, w := range words {
		if w != "" {
			parts = append(parts, "`"+strings.ReplaceAll(w, " (", "` (")+"`")
		}
	}
	return strings.ReplaceAll(strings.Join(parts, ", "), ")`", ")")
}

type foreignRow struct {
	keys   []string
	reason string
}

// foreignRows joins the keys of a verdict that have the same reason.
func foreignRows(v verdict) (rows []foreignRow) {
	for _, f := range foreignTables {
		if f.verdict != v {
			continue
		}
		i := slices.IndexFunc(rows, func(r foreignRow) bool { return r.reason == f.reason })
		if i < 0 {
			i = len(rows)
			rows = append(rows, foreignRow{reason: f.reason})
		}
		rows[i].keys = append(rows[i].keys, f.key)
	}
	return rows
}
