package ui

// Tone is the severity of a state, which selects a colour. A tone always accompanies a text.
type Tone string

// The tones. The zero value has no colour.
const (
	Neutral Tone = "neutral"
	Accent  Tone = "accent"
	Good    Tone = "good"
	Warn    Tone = "warn"
	Bad     Tone = "bad"
)

// Link is a link, a tab or a button that leads somewhere.
type Link struct {
	Text, URL string
	Tone      Tone
	Current   bool   // the link points to the current page
	Format    string // of the file that the button of a selection downloads
	Icon      string // a symbol of assets/icons.svg
}

// Page is the content of one console page.
type Page struct {
	Title, Lead string
	Parent      Link
	Actions     []Link
	Tabs        []Link
	Ranges      []Link // how far the charts reach back
	Blocks      []Block
	Refresh     int  // seconds after which the script reloads the blocks; 0: never
	Narrow      bool // for forms
}

// Add appends blocks and returns the page.
func (p *Page) Add(blocks ...Block) *Page {
	p.Blocks = append(p.Blocks, blocks...)
	return p
}

// Frame is what surrounds every page.
type Frame struct {
	Root     string // path of the console, with a final slash
	Language string // a BCP 47 tag
	Theme    string // "light", "dark", or empty for that of the system
	Cluster  string
	Footer   string
	Done     string // what the last action did
	Menu     []Section
	Tools    []Link
	Words    Words

	Environment Environment
}

// Environment names the server's environment in the page frame. Production has its own colour.
type Environment struct {
	Name, Label string
	Production  bool
}

// Section is a part of the menu.
type Section struct {
	Title string
	Links []Link
}

// Words are the texts of the frame and the script.
type Words struct {
	Skip, Menu, Search, Copy, Copied, Pause, Resume, Stale string
	Show, ShowAll, Hide                                    string // button labels for content that is collapsed on a small screen
}
