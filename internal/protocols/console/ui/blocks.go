package ui

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Block is a part of a page. A nil block shows nothing.
type Block interface {
	// Kind names the block's template.
	Kind() string
}

// Card puts blocks under a heading.
type Card struct {
	Title   string
	Actions []Link
	Blocks  []Block
	Fold    *Words // set by Render: a small screen shows only the heading at first
}

// With adds buttons beside the heading.
func (c *Card) With(actions ...Link) *Card {
	c.Actions = append(c.Actions, actions...)
	return c
}

// Columns are blocks that are shown side by side if the screen is wide enough.
type Columns []Block

// Note is a remark in small print.
type Note string

// Notice is a highlighted message about a state, a consequence or an error.
type Notice struct {
	Tone        Tone
	Title, Text string
	Facts       Facts
	Actions     []Link
}

// Empty is the placeholder for a list without entries, and says what would fill the list.
type Empty struct{ Text, Command string }

// Code is text whose layout matters. It can be copied.
type Code string

// Links are a row of tabs or page links.
type Links []Link

// Tiles are the main numbers of a page.
type Tiles []Tile

// Tile shows a number with a chart of its recent values.
type Tile struct {
	Label, Value, URL string
	Chart             *Chart
	Span, Peak        string // captions of the chart
}

// Facts are named values.
type Facts []Fact

// Fact is one named value in [Facts].
type Fact struct {
	Label string
	Value Cell
}

// Steps are events in order.
type Steps []Step

// Step is one event in [Steps].
type Step struct {
	Tone                   Tone
	Title, Text, Time, URL string
	Code                   string // what a program has said, such as an error
}

// Table has rows of cells. Without rows it shows Empty.
type Table struct {
	Columns   []Column
	Rows      [][]Cell
	Empty     Empty
	Summary   string // which rows these are, and what is left out
	Pages     []Link
	Selection Selection
	Turned    bool    // the user has paged through the table
	Fold      RowFold // set by Render
}

// Selection gives each row of a table a checkbox, if it has buttons. A button opens its address with the values of the ticked rows.
type Selection struct {
	Name    string   // the name of the query parameter
	All     string   // labels the checkbox that ticks all
	Rows    []Option // the value and the label for each row
	Fields  []Field  // further parameters
	Buttons []Link
}

// Add appends a row, which has a cell for each column.
func (t *Table) Add(cells ...Cell) {
	for i := range cells {
		t.Columns[i].Right = t.Columns[i].Right || cells[i].Number || len(cells[i].Actions) > 0
	}
	t.Rows = append(t.Rows, cells)
}

// Column is the head of a column.
type Column struct {
	Title  string
	Right  bool
	URL    string // sorts by the column
	Sorted string // "ascending" or "descending"
}

// Cell is a table cell. Long texts are clipped.
type Cell struct {
	Text, URL string
	Note      string // a second line
	Tone      Tone   // shows the cell as a badge
	Mono      bool
	Prose     bool // what stands between backticks is code
	Number    bool
	Chart     *Chart
	Share     *float64 // from 0 to 1, drawn as a bar
	Actions   []Link
}

// Blank reports whether the cell shows nothing, so that a small screen can leave it out.
func (c Cell) Blank() bool {
	return c.Text == "" && c.Note == "" && c.Chart == nil && !slices.ContainsFunc(c.Actions, func(l Link) bool { return l.URL != "" })
}

// Wide reports whether the cell needs the whole width of a small screen.
func (c Cell) Wide() bool { return len(c.Text) > 18 || len(c.Note) > 30 }

// WithNote returns the cell with a second line of text.
func (c Cell) WithNote(note string) Cell {
	c.Note = note
	return c
}

// Runs splits the cell's prose into pairs of plain text and the inline code that follows the text.
func (c Cell) Runs() [][]string {
	parts := append(strings.Split(Clip(1000, c.Text), "`"), "")
	return slices.Collect(slices.Chunk(parts[:len(parts)&^1], 2))
}

// address matches HOST:PORT, with what separates it from the next one in a list.
var address = regexp.MustCompile(`([\w.:\[\]-]+:\d{1,5})(?:[,;] ?| |$)`)

// Addresses splits a text that has only addresses, so that no line ends within a port. Of each address, the first part may wrap and the second may not.
func (c Cell) Addresses() [][2]string {
	if !c.Mono {
		return nil
	}
	return splitAddresses(c.Text)
}

func splitAddresses(value string) (list [][2]string) {
	const whole = len("255.255.255.255:65535")
	if len(value) > 400 || address.ReplaceAllString(value, "") != "" {
		return nil
	}
	for _, found := range address.FindAllStringSubmatch(value, -1) {
		cut := max(len(found[1])-whole, 0)
		list = append(list, [2]string{found[0][:cut], found[0][cut:]})
	}
	return list
}

// To makes the cell a link.
func (c Cell) To(url string) Cell {
	c.URL = url
	return c
}

// Form is a row of filters (GET) or a dialog (POST).
type Form struct {
	Post   bool
	URL    string // empty for the URL of the current page
	Fields []Field
	Submit Link
	Cancel Link
	More   string // labels the folded fields
}

// FoldedFields returns the fields that are hidden at first.
func (f Form) FoldedFields() []Field {
	return slices.DeleteFunc(slices.Clone(f.Fields), func(field Field) bool { return !field.Folded })
}

// Field is an input of a form.
type Field struct {
	Label, Name, Value string
	Type               string // the type of the HTML input, or "textarea"; ignored with Options
	Hint               string
	Autocomplete       string
	Required           bool
	Folded             bool // it is shown only after a click on Form.More
	Options            []Option
	Suggestions        []Option // offered while any text may be typed
	SuggestURL         string   // the script asks it for suggestions that fit the text, as a JSON list
	Calendar           string   // labels a button that picks a time
}

// Option is a choice of a field.
type Option struct{ Value, Text string }

// As returns the field with its input type set to kind.
func (f Field) As(kind string) Field {
	f.Type = kind
	return f
}

// Needed makes the field required.
func (f Field) Needed() Field {
	f.Required = true
	return f
}

// WithHint returns the field with a help text.
func (f Field) WithHint(hint string) Field {
	f.Hint = hint
	return f
}

func (*Card) Kind() string   { return "card" }
func (Columns) Kind() string { return "columns" }
func (Note) Kind() string    { return "note" }
func (Notice) Kind() string  { return "notice" }
func (Empty) Kind() string   { return "empty" }
func (Code) Kind() string    { return "code" }
func (Links) Kind() string   { return "links" }
func (Tiles) Kind() string   { return "tiles" }
func (Facts) Kind() string   { return "facts" }
func (Steps) Kind() string   { return "steps" }
func (*Table) Kind() string  { return "table" }
func (Form) Kind() string    { return "form" }

// Clip shortens a text so that it takes about limit bytes of a page at most, escaped, and replaces what is not UTF-8.
func Clip(limit int, text string) string {
	text, _ = Cut(limit, text)
	return text
}

// Cut is like [Clip], and also reports whether the text was shortened.
func Cut(limit int, text string) (_ string, cut bool) {
	for i, r := range text {
		switch r {
		case 0, '"', '\'', '&', '+', '<', '>':
			limit -= len("&#34;")
		default:
			limit -= utf8.RuneLen(r)
			if hidden(r) {
				limit -= markerBytes
			}
		}
		if cut = limit < 0; cut {
			text = text[:i] + "…"
			break
		}
	}
	return strings.ToValidUTF8(text, "\uFFFD"), cut
}
