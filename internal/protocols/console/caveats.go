package console

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// caveat translates some of [manage.Caveats], which may be empty, into one text.
func (v *view) caveat(texts ...string) string {
	var translated []string
	for _, text := range texts {
		if text != "" {
			translated = append(translated, v.T(kit.Phrase(text)))
		}
	}
	return strings.Join(translated, " ")
}

// caveatNotice returns a notice with the caveats, or nil if there are none.
func (v *view) caveatNotice(texts ...string) ui.Block {
	text := v.caveat(texts...)
	if text == "" {
		return nil
	}
	return ui.Notice{Tone: ui.Warn, Title: v.T("This does not act on all consumers of the group."), Text: text}
}

// ineffectiveSettings warns about group settings that have no effect on the group's consumers. The caveat about a breaker that pauses
// delivery is in the breaker's notice.
func (v *view) ineffectiveSettings(g *manage.Group) ui.Block {
	text := v.caveat(slices.DeleteFunc(g.Caveats.Of(&g.Config), func(text string) bool { return text == g.Caveats.Hold })...)
	if text == "" {
		return nil
	}
	return ui.Notice{Tone: ui.Warn, Title: v.T("A setting of this group has no effect."), Text: text}
}
