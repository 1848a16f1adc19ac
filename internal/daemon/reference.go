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
		if t.Unit != "" && t.Unit != "bytes" {
			help += " (" + t.Unit + ")"
		}
		if t.Reloadable {
			help += " *Reloadable.*"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", t.Name, code(t.Default), t.bounds, help, code(t.RocketMQ...))
	}
	return strings.TrimPrefix(b.String(), "\n")
}

// ForeignReference returns a Markdown table of the RocketMQ keys that map to no setting.
func ForeignReference() string {
	var b strings.Builder
	b.WriteString("| Keys | Result |\n| --- | --- |\n")
	for _, row := range foreignRows() {
		fmt.Fprintf(&b, "| %s | %s |\n", code(row.keys...), row.text)
	}
	return b.String()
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
	keys []string
	text string
}

// foreignRows joins keys with the same verdict and reason, refused ones first.
func foreignRows() (rows []foreignRow) {
	for _, v := range []verdict{guarded, warned, passed, unneeded} {
		for _, f := range foreignTables {
			if f.verdict != v {
				continue
			}
			text := "Ignored: " + f.reason
			switch v {
			case guarded:
				text = "Rejected unless harmless: " + f.reason
			case warned:
				text = "Ignored, with a warning unless it has RocketMQ's default: " + f.reason
			case passed:
				text = "Applied to the name server, as in RocketMQ"
			}
			i := slices.IndexFunc(rows, func(r foreignRow) bool { return r.text == text })
			if i < 0 {
				i = len(rows)
				rows = append(rows, foreignRow{text: text})
			}
			rows[i].keys = append(rows[i].keys, f.key)
		}
	}
	return rows
}
