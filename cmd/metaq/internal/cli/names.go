package cli

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/base/names"
)

// The kinds of a [Name] that a server can list.
const (
	KindTopic = "topic"
	KindGroup = "group"
	KindUser  = "user"
)

// A Name is a topic, group or user that is named on the command line.
type Name struct{ Kind, Stored string }

// Shown returns the display form of the name, which may differ from the stored form.
func (n Name) Shown() string { return names.Shown(n.Kind, n.Stored) }

type namesKey struct{}

// SetNames records the names on a command line, so that messages show their display forms and errors can suggest a similar name.
func SetNames(cmd *cobra.Command, given []Name) {
	cmd.SetContext(context.WithValue(cmd.Context(), namesKey{}, given))
}

func givenNames(ctx context.Context) []Name {
	if ctx == nil {
		return nil
	}
	given, _ := ctx.Value(namesKey{}).([]Name)
	return given
}

var (
	recommendedCommand = regexp.MustCompile("`metaq [^`]*`")
	plainWord          = regexp.MustCompile(`^[\w%+,./:=@-]+$`)
)

// ShellWord quotes a word if a shell would otherwise interpret it.
func ShellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// ShowNames replaces the stored names in a message with their display forms. Names inside a suggested command are quoted for a shell.
func ShowNames(cmd *cobra.Command, text string) string {
	given := slices.Clone(givenNames(cmd.Context()))
	slices.SortFunc(given, func(a, b Name) int { return cmp.Compare(len(b.Stored), len(a.Stored)) }) // one may be a part of another
	var plain, quoted []string
	for _, n := range given {
		if shown := n.Shown(); shown != n.Stored {
			plain, quoted = append(plain, n.Stored, shown), append(quoted, n.Stored, ShellWord(shown))
		}
	}
	if plain != nil {
		text = recommendedCommand.ReplaceAllStringFunc(text, strings.NewReplacer(quoted...).Replace)
		text = strings.NewReplacer(plain...).Replace(text)
	}
	return names.ShownInText(text)
}

// shownCell converts a cell that the heading of its column declares a name. A NAME is of the KIND in its row.
func shownCell(header, row []any, column int) any {
	text, ok := row[column].(string)
	if !ok || column >= len(header) {
		return row[column]
	}
	switch header[column] {
	case "TOPIC", "TOPICS", "SUBSCRIPTION", "SENT TO":
		return names.ShownTopic(text)
	case "GROUP":
		return names.ShownGroup(text)
	case "RESOURCE":
		if kind, name, ok := strings.Cut(text, ":"); ok {
			return kind + ":" + names.Shown(strings.ToLower(kind), name)
		}
	case "NAME":
		if i := slices.Index(header, any("KIND")); i >= 0 {
			return names.Shown(fmt.Sprint(row[i]), text)
		}
	case "SUMMARY", "BECAUSE", "PROBLEM", "REASON":
		return names.ShownInText(text)
	}
	return text
}
