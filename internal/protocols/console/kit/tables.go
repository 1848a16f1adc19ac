package kit

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// Row limits for a table that fills a page, and for a table among other content. The limits keep a page under 100 KiB.
const (
	PageRows = 25
	CardRows = 16
	FewRows  = 5
)

// Rows returns the row limit n, reduced on a phone, where each row takes several lines.
func (k *Kit) Rows(n int) int {
	const phoneRows = 8
	if strings.Contains(k.r.UserAgent(), "Mobi") {
		return min(n, phoneRows)
	}
	return n
}

func (k *Kit) Table(columns ...Phrase) *ui.Table {
	t := &ui.Table{}
	for _, title := range columns {
		t.Columns = append(t.Columns, ui.Column{Title: k.T(title)})
	}
	return t
}

// Empty returns the placeholder of an empty table. The placeholder says what would fill the table or, if one of the filter parameters is
// set, that nothing matches.
func (k *Kit) Empty(what Phrase, command string, filters ...string) ui.Empty {
	if slices.ContainsFunc(filters, func(name string) bool { return k.Param(name) != "" }) {
		return ui.Empty{Text: k.T("Nothing matches. Try a wider filter.")}
	}
	return ui.Empty{Text: k.T(what), Command: command}
}

func Head[T any](items []T, n int) []T { return items[:min(n, len(items))] }

func (k *Kit) LeftOut(n int) string {
	if n <= 0 {
		return ""
	}
	return k.T("%s more not shown.", Count(n))
}

// Paged returns the items of the page whose number is in the parameter param, and adds links to the other pages to the table.
func Paged[T any](k *Kit, t *ui.Table, param string, rows int, items []T) []T {
	rows = k.Rows(rows)
	pages := (len(items) + rows - 1) / rows
	if pages <= 1 {
		return items
	}
	n, _ := strconv.Atoi(k.Param(param)) // anything else is the first page
	n, t.Turned = min(max(n, 1), pages), n > 0
	if n > 1 {
		t.Pages = append(t.Pages, k.Link("Previous", k.Here(param, Digits(n-1))))
	}
	if n < pages {
		t.Pages = append(t.Pages, k.Link("Next", k.Here(param, Digits(n+1))))
	}
	from, to := (n-1)*rows, min(n*rows, len(items))
	t.Summary = k.T("%s–%s of %s.", Count(from+1), Count(to), Count(len(items)))
	return items[from:to]
}

// Continued adds paging links to a filled table whose use case pages by cursor. A total of 0 means unknown.
func (k *Kit) Continued(t *ui.Table, next string, total int) *ui.Table {
	if k.Param("cursor") != "" {
		t.Turned = true
		t.Pages = append(t.Pages, k.Link("First page", k.Here("cursor", "")))
	}
	if next != "" {
		t.Pages = append(t.Pages, k.Link("Next", k.Here("cursor", next)))
		t.Empty = ui.Empty{Text: k.T("Nothing so far. The search goes on with the next page.")}
	}
	if total > len(t.Rows) {
		t.Summary = k.T("%s of %s.", Count(len(t.Rows)), Count(total))
	}
	return t
}

// Order is the sort order of a column: by value, highest first, or by name if the column has no value function.
type Order[T any] struct {
	Name  string
	Value func(T) float64
}

// Sorted sorts items as the URL requests, and makes the table's first column headings links to their sort orders. The items must already be
// sorted by name.
func Sorted[T any](k *Kit, t *ui.Table, items []T, orders []Order[T]) []T {
	chosen, reverse := strings.CutPrefix(cmp.Or(k.Param("sort"), orders[0].Name), "-")
	for i, o := range orders {
		column := &t.Columns[i]
		column.URL = k.Here("sort", o.Name, "page", "")
		if o.Name != chosen {
			continue
		}
		if o.Value != nil {
			items = HighestFirst(items, o.Value)
		}
		if reverse {
			slices.Reverse(items)
		} else {
			column.URL = k.Here("sort", "-"+o.Name, "page", "")
		}
		column.Sorted = "descending"
		if (o.Value == nil) != reverse {
			column.Sorted = "ascending"
		}
	}
	return items
}

// HighestFirst is a stable sort that computes each value once.
func HighestFirst[T any](items []T, value func(T) float64) []T {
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

// Containing returns the names that contain part, ignoring case.
func Containing(names []string, part string) []string {
	if part == "" {
		return names
	}
	part = strings.ToLower(part)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.Contains(strings.ToLower(name), part) })
}
