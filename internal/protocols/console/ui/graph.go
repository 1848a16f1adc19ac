package ui

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
)

// Graph is boxes with arrows, which run from left to right.
type Graph struct {
	Label         string // a description for screen readers
	Width, Height int
	Boxes         []Box
	Arrows        []Arrow
}

// Kind implements [Block].
func (*Graph) Kind() string { return "graph" }

// Box is a node of a [Graph].
type Box struct {
	Title, Text, Hint, URL string
	Shape                  Shape
	Tone                   Tone
	X, Y                   int // set by Draw
}

// Shape tells the kinds of boxes apart.
type Shape string

// The shapes.
const (
	Square Shape = "square"
	Round  Shape = "round"
	Dashed Shape = "dashed"
	Bare   Shape = "bare" // for what happens on the way between two other boxes
)

// Arrow joins two boxes by their indexes.
type Arrow struct {
	From, To int
	Tone     Tone
	Path     string // SVG path data, set by Draw
}

// The measures of a graph, in CSS pixels. Seven columns fit into a window of 1440. The template repeats the size of a box.
const (
	boxWidth, boxHeight = 140, 36
	columnGap, rowGap   = 26, 6
	laneCount, laneGap  = 3, 4 // of the vertical lines between two columns
	graphMargin         = 8
	columnWidth         = boxWidth + columnGap
	rowHeight           = boxHeight + rowGap
)

// ShortTitle is the title as far as it fits into the box. The hint has the rest.
func (b Box) ShortTitle() string { return shorten(b.Title, boxWidth-4) }

// ShortText is ShortTitle for the second line, whose letters are smaller.
func (b Box) ShortText() string { return shorten(b.Text, boxWidth+20) }

// shorten keeps both ends of a text, because names often differ only at the end.
func shorten(text string, pixels int) string {
	runes, width := []rune(text), 0
	for _, r := range runes {
		width += widthOf(r)
	}
	if width <= pixels {
		return text
	}
	head, tail := 0, len(runes)
	for pixels -= widthOf('…'); pixels >= max(widthOf(runes[head]), widthOf(runes[tail-1])); {
		if head <= len(runes)-tail {
			pixels, head = pixels-widthOf(runes[head]), head+1
		} else {
			pixels, tail = pixels-widthOf(runes[tail-1]), tail-1
		}
	}
	return string(runes[:head]) + "…" + string(runes[tail:])
}

// widthOf estimates the pixels of a character in a title, since SVG cannot cut a text.
func widthOf(r rune) int {
	switch {
	case strings.ContainsRune(" ·.,:/-fijlrtI", r):
		return 5
	case r > unicode.MaxASCII || strings.ContainsRune("mwMW%", r):
		return 12
	case unicode.IsUpper(r):
		return 9
	}
	return 8
}

// layout gives each box a column behind those that lead to it, and a row beside the boxes that it leads to.
type layout struct {
	out, in [][]int // arrows that close a cycle are left out
	state   []byte  // of the search for cycles
	order   []int   // the reverse of a topological one
	column  []int
	row     []float64
	placed  []bool
	subtree [][]int   // the boxes that were first reached from each
	free    []float64 // the first free row of each column
	rows    float64   // that the finished components take
}

// Draw places the boxes and routes the arrows.
func Draw(label string, boxes []Box, arrows []Arrow) *Graph {
	n := len(boxes)
	l := layout{
		out: make([][]int, n), in: make([][]int, n), state: make([]byte, n), column: make([]int, n), row: make([]float64, n), placed: make([]bool, n), subtree: make([][]int, n),
		free: make([]float64, n),
	}
	for _, a := range arrows {
		l.out[a.From] = append(l.out[a.From], a.To)
	}
	for i := range boxes {
		l.breakCycles(i)
	}
	for _, from := range slices.Backward(l.order) {
		for _, to := range l.out[from] {
			l.column[to], l.in[to] = max(l.column[to], l.column[from]+1), append(l.in[to], from)
		}
	}
	for _, group := range l.components() {
		l.placeComponent(group)
	}
	g := &Graph{Label: label, Boxes: boxes, Arrows: arrows}
	for i := range boxes {
		boxes[i].X, boxes[i].Y = graphMargin+l.column[i]*columnWidth, graphMargin+int(l.row[i]*rowHeight)
		g.Width, g.Height = max(g.Width, boxes[i].X+boxWidth+columnGap/2), max(g.Height, boxes[i].Y+boxHeight+graphMargin)
	}
	lanes, hubs := map[int]int{}, make([]int, n) // neighbouring fans get different lanes
	for i, a := range arrows {
		hub := a.From
		if len(l.in[a.To]) > len(l.out[a.From]) {
			hub = a.To
		}
		if _, ok := lanes[hub]; !ok && boxes[a.From].Y != boxes[a.To].Y {
			lanes[hub] = (hubs[l.column[a.To]] + 1) % laneCount // the middle one first
			hubs[l.column[a.To]]++
		}
		arrows[i].Path = route(&boxes[a.From], &boxes[a.To], lanes[hub])
	}
	return g
}

func (l *layout) breakCycles(at int) {
	const open, done = 1, 2
	if l.state[at] != 0 {
		return
	}
	l.state[at] = open
	l.out[at] = slices.DeleteFunc(l.out[at], func(to int) bool { return l.state[to] == open })
	for _, to := range l.out[at] {
		l.breakCycles(to)
	}
	l.state[at], l.order = done, append(l.order, at)
}

// components returns the connected parts, each in the order of its boxes.
func (l *layout) components() (all [][]int) {
	seen := make([]bool, len(l.out))
	for first := range l.out {
		var members []int
		for pending := []int{first}; len(pending) > 0; pending = pending[1:] {
			if at := pending[0]; !seen[at] {
				seen[at], members, pending = true, append(members, at), append(append(pending, l.out[at]...), l.in[at]...)
			}
		}
		if members != nil {
			slices.Sort(members)
			all = append(all, members)
		}
	}
	return all
}

// maxOffset bounds by how many rows a box lies below the first of its neighbours, so that a large fan has its hub in view.
const maxOffset = 3

func (l *layout) placeComponent(members []int) {
	clear(l.free)
	for _, at := range members {
		if len(l.in[at]) == 0 {
			l.place(at)
		}
	}
	slices.SortStableFunc(members, func(a, b int) int { return cmp.Compare(l.column[a], l.column[b]) })
	for _, at := range members {
		if len(l.in[at]) > 1 && len(l.subtree[at]) <= 1 {
			l.shift(at, l.beside(l.in[at])-l.row[at])
		}
	}
	slices.SortStableFunc(members, func(a, b int) int {
		return cmp.Or(cmp.Compare(l.column[a], l.column[b]), cmp.Compare(l.row[a], l.row[b]))
	})
	l.separate(members)
}

// separate moves boxes down until they cover neither each other nor an arrow that passes their column. REQUIRES: members are sorted by column and row.
func (l *layout) separate(members []int) {
	top, passing := l.rows, map[int][]float64{} // the rows of arrows, by column
	for i, at := range members {
		column := l.column[at]
		if i > 0 && l.column[members[i-1]] == column {
			l.row[at] = max(l.row[at], l.row[members[i-1]]+1)
		} else {
			l.row[at] = max(l.row[at], top)
			slices.Sort(passing[column])
		}
		for _, row := range passing[column] {
			if math.Abs(row-l.row[at]) < 1 {
				l.row[at] = row + 1
			}
		}
		last := column
		for _, to := range l.out[at] {
			last = max(last, l.column[to])
		}
		for between := column + 1; between < last; between++ {
			passing[between] = append(passing[between], l.row[at])
		}
		l.rows = max(l.rows, l.row[at]+1)
	}
	l.rows += 0.5
}

// place puts a box beside the new boxes that it leads to, and moves them all down if its column is taken there.
func (l *layout) place(at int) {
	l.placed[at] = true
	for _, to := range l.out[at] {
		if !l.placed[to] {
			l.subtree[at] = append(l.subtree[at], to)
			l.place(to)
		}
	}
	if len(l.subtree[at]) > 0 {
		l.row[at] = l.beside(l.subtree[at])
	}
	l.shift(at, max(l.free[l.column[at]]-l.row[at], l.rows-l.row[at], 0))
}

func (l *layout) beside(boxes []int) float64 {
	first, last := l.row[boxes[0]], l.row[boxes[0]]
	for _, at := range boxes {
		first, last = min(first, l.row[at]), max(last, l.row[at])
	}
	return first + min((last-first)/2, maxOffset)
}

func (l *layout) shift(at int, rows float64) {
	l.row[at] += rows
	l.free[l.column[at]] = max(l.free[l.column[at]], l.row[at]+1)
	for _, to := range l.subtree[at] {
		l.shift(to, rows)
	}
}

// route keeps an arrow in its own row until the last gap, where the arrows of a fan share a lane. An arrow that closes a cycle returns between the rows.
func route(from, to *Box, lane int) string {
	x1, y1, x2, y2 := from.X+boxWidth, from.Y+boxHeight/2, to.X, to.Y+boxHeight/2
	const stub, tip = columnGap / 4, "m-5 -3l5 3l-5 3"
	switch {
	case x2 <= x1:
		return fmt.Sprintf("M%d %dh%dv%dH%dV%dH%d%s", x1, y1, stub, rowHeight/2, x2-stub, y2, x2, tip)
	case y1 == y2:
		return fmt.Sprintf("M%d %dH%d%s", x1, y1, x2, tip)
	}
	x, bend := x2-columnGap+stub+lane*laneGap, min(max((y2-y1)/2, -boxHeight/2), boxHeight/2)
	return fmt.Sprintf("M%d %dH%dQ%d %d %d %dV%dQ%d %d %d %dh4%s", x1, y1, x2-columnGap, x, y1, x, y1+bend, y2-bend, x, y2, x2-4, y2, tip)
}
