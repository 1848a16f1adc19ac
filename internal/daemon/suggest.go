package daemon

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/base/spelling"
)

// Nearest returns the known name of a setting, ours or RocketMQ's, that a wrong one most likely means, or "" when nothing is like it.
func Nearest(wrong string) string {
	if list := suggestions(wrong); len(list) > 0 {
		return list[0]
	}
	return ""
}

// misspelt returns the known name that differs from a wrong one in a few letters, or "".
func misspelt(wrong string) string { return spelling.Nearest(wrong, knownKeys()) }

func knownKeys() []string {
	return slices.Concat(slices.Sorted(maps.Keys(byName)), slices.Sorted(maps.Keys(foreignKeys)))
}

// suggestions lists the name with the same words in another order, or the misspelt name, or the settings that begin with the wrong name.
func suggestions(wrong string) (list []string) {
	known, words := knownKeys(), sortedWords(wrong)
	if i := slices.IndexFunc(known, func(key string) bool { return slices.Equal(sortedWords(key), words) }); i >= 0 {
		return known[i : i+1]
	}
	if aboutSecurity.MatchString(wrong) { // a key that protects nothing would start a server without the protection
		known = slices.DeleteFunc(known, func(key string) bool { return foreignKeys[key].ignored() && !aboutSecurity.MatchString(key) })
	}
	if near := spelling.Nearest(wrong, known); near != "" {
		return []string{near}
	}
	for _, t := range Table {
		if strings.HasPrefix(t.Name, strings.ToLower(wrong)+"-") {
			list = append(list, t.Name)
		}
	}
	slices.SortStableFunc(list, func(a, b string) int { return len(a) - len(b) }) // the short ones are the general ones
	return list
}

var wordOfKey = regexp.MustCompile(`[A-Z]*[a-z\d]+|[A-Z]+`)

func sortedWords(key string) []string {
	words := wordOfKey.FindAllString(key, -1)
	for i, word := range words {
		words[i] = strings.ToLower(word)
	}
	slices.Sort(words)
	return words
}

// adviceFor suggests what to write instead of a name that is no setting.
func adviceFor(wrong string) string {
	list := suggestions(wrong)
	if len(list) == 0 {
		return "docs/reference/settings.md lists them all"
	}
	for i, name := range list {
		list[i] = strconv.Quote(name)
	}
	return "did you mean " + strings.Join(list, " or ") + "?"
}
