package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/base/jsonout"
)

// A Format is the value of --output.
type Format string

// The values of --output.
const (
	FormatTable Format = "table"
	FormatJSON  Format = "json"
)

// String, Set and Type implement pflag.Value.
func (f *Format) String() string { return string(*f) }

func (f *Format) Set(v string) error {
	switch Format(v) {
	case FormatTable, FormatJSON:
		*f = Format(v)
		return nil
	}
	return fmt.Errorf("it is table or json")
}

func (f *Format) Type() string { return "table|json" }

// OutputFlag adds --output to a command.
func OutputFlag(cmd *cobra.Command) *Format {
	f := FormatTable
	cmd.Flags().VarP(&f, "output", "o", "how results are printed: table or json")
	return &f
}

// A Grid is what a command prints as a table: one heading and one row of cells a line.
type Grid struct {
	Header []any
	Rows   [][]any
}

// Add appends a row.
func (g *Grid) Add(cells ...any) { g.Rows = append(g.Rows, cells) }

// shown returns a copy for display: names are in display form, and the time zone is in the heading of each time column.
func (g Grid) shown() Grid {
	out := Grid{Header: slices.Clone(g.Header)}
	for _, row := range g.Rows {
		cells := make([]any, len(row))
		for i := range row {
			cells[i] = shownCell(g.Header, row, i)
		}
		out.Add(cells...)
	}
	for i, heading := range g.Header {
		zone := commonZone(g.Rows, i)
		if zone == "" {
			continue
		}
		out.Header[i] = fmt.Sprintf("%s (%s)", heading, zone)
		for _, row := range out.Rows {
			if i < len(row) {
				if t, ok := row[i].(Time); ok {
					row[i] = t.withoutZone()
				}
			}
		}
	}
	return out
}

// Print writes a command's result to stdout: value as indented JSON, or the grid as a table. Control characters are escaped in both.
func Print(cmd *cobra.Command, f Format, value any, g Grid) error {
	w := cmd.OutOrStdout()
	if r := reportOf(cmd); r != nil {
		r.printed = true
	}
	if f == FormatJSON {
		return writeJSON(w, value, "  ")
	}
	t := table.NewWriter()
	t.SetOutputMirror(w)
	style := table.StyleLight
	style.Options = table.OptionsNoBordersAndSeparators
	style.Format.Header = text.FormatDefault
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "  "
	t.SetStyle(style)
	t.SuppressTrailingSpaces()
	g = g.shown()
	t.AppendHeader(g.Header)
	for _, row := range g.Rows {
		t.AppendRow(escapeCells(row))
	}
	t.Render()
	return nil
}

// escapeCells leaves numbers as they are, because the table aligns them by their type.
func escapeCells(row []any) table.Row {
	cells := make(table.Row, len(row))
	for i, cell := range row {
		v := reflect.ValueOf(cell)
		if _, coloured := cell.(Coloured); !coloured && !v.CanInt() && !v.CanUint() && !v.CanFloat() {
			cell = Escape(fmt.Sprint(cell))
		}
		cells[i] = cell
	}
	return cells
}

// WriteJSONLine writes one value of a stream as a line of JSON.
func WriteJSONLine(w io.Writer, value any) error { return writeJSON(w, value, "") }

func writeJSON(w io.Writer, value any, indent string) error {
	var out strings.Builder
	enc := json.NewEncoder(&out)
	enc.SetIndent("", indent)
	enc.SetEscapeHTML(false)
	err := enc.Encode(jsonout.Normalize(value))
	if err == nil {
		_, err = io.WriteString(w, escapeJSON(out.String()))
	}
	if err != nil {
		return fmt.Errorf("print result: %w", err)
	}
	return nil
}

// Coloured is escaped text with the escape sequences of a colour. A table prints it as it is.
type Coloured string

// Colour escapes a word and, on a terminal, colours it unless NO_COLOR is set.
func Colour(w io.Writer, c text.Color, word string) Coloured {
	word = Escape(word)
	if _, no := os.LookupEnv("NO_COLOR"); no || !IsTerminal(w) {
		return Coloured(word)
	}
	return Coloured(text.Colors{c}.EscapeSeq() + word + text.Reset.EscapeSeq())
}
