package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/daemon"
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

// OutputFlag gives a command --output.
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

// Print writes a command's result to stdout: value as indented JSON, or the grid as a table.
func Print(cmd *cobra.Command, f Format, value any, g Grid) error {
	w := cmd.OutOrStdout()
	if f == FormatJSON {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		enc.SetEscapeHTML(false)
		if err := enc.Encode(value); err != nil {
			return fmt.Errorf("print result: %w", err)
		}
		return nil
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
	t.AppendHeader(g.Header)
	for _, row := range g.Rows {
		t.AppendRow(row)
	}
	t.Render()
	return nil
}

// Colour paints words on a terminal and leaves them alone elsewhere, and where NO_COLOR is set.
func Colour(w io.Writer, c text.Color, word string) string {
	f, ok := w.(*os.File)
	if _, no := os.LookupEnv("NO_COLOR"); no || !ok || !daemon.IsTerminal(f) {
		return word
	}
	return text.Colors{c}.EscapeSeq() + word + text.Reset.EscapeSeq()
}

// Done says on stderr what a command that prints no data has done.
func Done(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...)
}
