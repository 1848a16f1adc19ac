package ui

import "slices"

// Limits of what a small screen shows before the user expands anything. They keep a page within five screens of a phone.
const (
	openCards = 3  // cards with a heading that stay expanded
	openCells = 48 // visible cells in all tables together
	minRows   = 3  // visible rows of one table
	maxRows   = 8
)

// RowFold collapses the later rows of a table on a small screen, if Words has the texts for the expand button.
type RowFold struct {
	Words *Words
	Shown int
}

// fold chooses the cards and rows that are collapsed on a small screen. The style sheet collapses them, so a large screen shows everything.
func fold(blocks []Block, words *Words) {
	var tables []*Table
	cards, open := 0, 0
	var walk func(blocks []Block, visible bool)
	walk = func(blocks []Block, visible bool) {
		for _, block := range blocks {
			switch b := block.(type) {
			case Columns:
				walk(b, visible)
			case *Card:
				if b.Title != "" {
					cards++
				}
				if b.Title != "" && cards > openCards && !slices.ContainsFunc(b.Blocks, staysOpen) {
					b.Fold = words
				}
				walk(b.Blocks, visible && b.Fold == nil)
			case *Table:
				tables = append(tables, b)
				if visible && len(b.Rows) > 0 {
					open++
				}
			}
		}
	}
	walk(blocks, true)
	for _, t := range tables {
		shown := min(max(openCells/max(open*len(t.Columns), 1), minRows), maxRows)
		if len(t.Rows) > shown {
			t.Fold = RowFold{words, shown}
		}
	}
}

// staysOpen reports whether a block keeps its card expanded: the block is a notice, has a failure, or is a table that the user has just used.
func staysOpen(block Block) bool {
	switch b := block.(type) {
	case Notice:
		return true
	case *Table:
		return b.Turned
	case Steps:
		return slices.ContainsFunc(b, func(s Step) bool { return s.Tone == Bad })
	case Columns:
		return slices.ContainsFunc(b, staysOpen)
	case *Card:
		return slices.ContainsFunc(b.Blocks, staysOpen)
	}
	return false
}
