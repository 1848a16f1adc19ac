package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// A StatusLine is a terminal line that each update overwrites. Without a terminal it writes nothing.
type StatusLine struct {
	w     io.Writer
	shown bool
}

// NewStatusLine returns a status line on a command's stderr.
func NewStatusLine(cmd *cobra.Command) *StatusLine {
	w := cmd.ErrOrStderr()
	if IsTerminal(w) {
		return &StatusLine{w: w}
	}
	return &StatusLine{}
}

// Live reports whether the line is shown on a terminal.
func (l *StatusLine) Live() bool { return l.w != nil }

// Set replaces the line.
func (l *StatusLine) Set(format string, args ...any) {
	if l.Live() {
		fmt.Fprint(l.w, "\r\x1b[K"+Escape(fmt.Sprintf(format, args...)))
		l.shown = true
	}
}

// Clear erases the line.
func (l *StatusLine) Clear() {
	if l.shown {
		fmt.Fprint(l.w, "\r\x1b[K")
		l.shown = false
	}
}

// Bar returns a progress bar for a fraction between 0 and 1.
func Bar(share float64) string {
	const width = 30
	n := int(min(max(share, 0), 1) * width)
	return "[" + strings.Repeat("█", n) + strings.Repeat("░", width-n) + "]"
}
