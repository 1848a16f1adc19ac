package daemon

import (
	"regexp"
	"strings"
)

// markdownLink matches a link, and a sentence that only points to one.
var markdownLink = regexp.MustCompile(` See \[[^]]*\]\([^)]*\)\.|\[([^]]*)\]\([^)]*\)`)

// HelpText returns the help without links. Code stands between backticks.
func (t Setting) HelpText() string { return markdownLink.ReplaceAllString(t.Help, "$1") }

// Choices lists the values of a setting that has only a few.
func (t Setting) Choices() []string {
	if t.kind == "bool" {
		return []string{"true", "false"}
	}
	return t.choices
}

// Range says which values are possible, or is empty.
func (t Setting) Range() string { return strings.ReplaceAll(t.bounds, "`", "") }

// NameOf returns the setting that one of RocketMQ's keys sets, or "". A setting's own name is returned as it is.
func NameOf(key string) string { return pair{key: key}.setting() }
