package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// Rows of a table that has a page to itself, and of one among others. They keep a page under 100 KiB.
const (
	pageRows = 25
	cardRows = 16
	fewRows  = 5
)

func (v *view) table(columns ...phrase) *ui.Table {
	t := &ui.Table{}
	for _, title := range columns {
		t.Columns = append(t.Columns, ui.Column{Title: v.T(title)})
	}
	return t
}

// empty says what would fill a table, or that its filters, named by their parameters, let nothing through.
func (v *view) empty(what phrase, command string, filters ...string) ui.Empty {
	if slices.ContainsFunc(filters, func(name string) bool { return v.param(name) != "" }) {
		return ui.Empty{Text: v.T("Nothing matches. Try a wider filter.")}
	}
	return ui.Empty{Text: v.T(what), Command: command}
}

func head[T any](items []T, n int) []T { return items[:min(n, len(items))] }

func (v *view) leftOut(n int) string {
	if n <= 0 {
		return ""
	}
	return v.T("%s more not shown.", count(n))
}

// paged picks the items of the page whose number is in a parameter, and gives the table links to the others.
func paged[T any](v *view, t *ui.Table, param string, rows int, items []T) []T {
	pages := (len(items) + rows - 1) / rows
	if pages <= 1 {
		return items
	}
	n, _ := strconv.Atoi(v.param(param)) // anything else is the first page
	n = min(max(n, 1), pages)
	if n > 1 {
		t.Pages = append(t.Pages, v.link("Previous", v.here(param, digits(n-1))))
	}
	if n < pages {
		t.Pages = append(t.Pages, v.link("Next", v.here(param, digits(n+1))))
	}
	from, to := (n-1)*rows, min(n*rows, len(items))
	t.Summary = v.T("%s–%s of %s.", count(from+1), count(to), count(len(items)))
	return items[from:to]
}

func (v *view) paging() manage.Paging {
	return manage.Paging{Cursor: v.param("cursor"), Limit: pageRows}
}

// continued gives a filled table, whose use case pages by cursor, its links. A total of 0 is unknown.
func (v *view) continued(t *ui.Table, next string, total int) *ui.Table {
	if v.param("cursor") != "" {
		t.Pages = append(t.Pages, v.link("First page", v.here("cursor", "")))
	}
	if next != "" {
		t.Pages = append(t.Pages, v.link("Next", v.here("cursor", next)))
		t.Empty = ui.Empty{Text: v.T("Nothing so far. The search goes on with the next page.")}
	}
	if total > len(t.Rows) {
		t.Summary = v.T("%s of %s.", count(len(t.Rows)), count(total))
	}
	return t
}

// order is how a column sorts: by a value, highest first, or without one by name.
type order[T any] struct {
	name  string
	value func(T) float64
}

// sorted sorts items, which come in the order of their names, as the address says, and links the table's first columns to their orders.
func sorted[T any](v *view, t *ui.Table, items []T, orders []order[T]) []T {
	chosen, reverse := strings.CutPrefix(cmp.Or(v.param("sort"), orders[0].name), "-")
	for i, o := range orders {
		column := &t.Columns[i]
		column.URL = v.here("sort", o.name, "page", "")
		if o.name != chosen {
			continue
		}
		if o.value != nil {
			items = highestFirst(items, o.value)
		}
		if reverse {
			slices.Reverse(items)
		} else {
			column.URL = v.here("sort", "-"+o.name, "page", "")
		}
		if column.Sorted = "descending"; (o.value == nil) != reverse {
			column.Sorted = "ascending"
		}
	}
	return items
}

// highestFirst is a stable sort that computes each value once.
func highestFirst[T any](items []T, value func(T) float64) []T {
	type rank struct {
		value float64
		index int
	}
	ranks := make([]rank, len(items))
	for i, item := range items {
		ranks[i] = rank{value(item), i}
	}
	slices.SortFunc(ranks, func(a, b rank) int { return cmp.Or(cmp.Compare(b.value, a.value), a.index-b.index) })
	result := make([]T, len(items))
	for i, r := range ranks {
		result[i] = items[r.index]
	}
	return result
}

// containing picks the names that contain a text, in any case.
func containing(names []string, part string) []string {
	if part == "" {
		return names
	}
	part = strings.ToLower(part)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.Contains(strings.ToLower(name), part) })
}
