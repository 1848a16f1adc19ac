package guess

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// maxCommandWords is how many words of a line may name its command.
const maxCommandWords = 3

// everyday are the commands that newcomers mean most often, and looking those that change nothing. They win a tie, in this order.
var (
	everyday = strings.Fields("topic group message cluster offset dead-letter server health queue")
	looking  = strings.Fields("list status show get")
)

var changing = strings.Fields("create add update set delete remove")

// A term is a part of a word that may name a command: updateTopic has two.
type term struct {
	word     int        // its index in the line
	meanings [][]string // words of commands; the first is the term itself if a command has it
}

// weight is lower for a verb that many commands have.
func (t term) weight() int {
	if t.isCommonVerb() {
		return 12
	}
	return 20
}

func (t term) isCommonVerb() bool {
	return slices.Contains(looking, t.meanings[0][0]) || slices.Contains(changing, t.meanings[0][0])
}

// A match is a command that a line may stand for.
type match struct {
	rewritten
	terms, score int
	named        bool // a word says what to do
	lastWord     int  // the last that names the command
}

// termsOf reads the words that may name a command. It stops at the first that does not.
func termsOf(root *cobra.Command, words []string) (terms []term) {
	var ours []string
	for _, cmd := range leaves(root) {
		ours = append(ours, pathOf(cmd)...)
	}
	for i, word := range words[:min(len(words), maxCommandWords)] {
		if i > 0 && strings.Contains(word, "/") { // a path
			break
		}
		parts := []string{strings.ToLower(word)}
		if meaningsOf(ours, parts[0]) == nil {
			parts = cli.Words(word)
		}
		before := len(terms)
		parts = slices.DeleteFunc(parts, func(part string) bool { return slices.Contains(fillers, part) })
		for _, part := range parts {
			if meanings := meaningsOf(ours, part); meanings != nil {
				terms = append(terms, term{i, meanings})
			}
		}
		if i > 0 && len(terms)-before < len(parts) { // a name such as order-events
			terms = terms[:before]
		}
		if len(terms) > before || len(parts) == 0 {
			continue
		}
		near := cli.Nearest(word, ours)
		if near == "" && i == 0 {
			near = cli.Nearest(word, slices.Sorted(maps.Keys(commandWords)))
		}
		if near == "" || i > 1 || i == 1 && near[0] != word[0] { // the second word may be a name, as orders is beside holders
			break
		}
		terms = append(terms, term{i, meaningsOf(ours, near)})
	}
	return slices.CompactFunc(terms, func(a, b term) bool { return a.word == b.word && slices.Equal(a.meanings[0], b.meanings[0]) }) // as in consumer-groups
}

func meaningsOf(ours []string, word string) (meanings [][]string) {
	forms := slices.Compact([]string{strings.TrimSuffix(word, "s"), word})
	if singular, ok := strings.CutSuffix(word, "ies"); ok {
		forms = append(forms, singular+"y")
	}
	for _, form := range append(forms, word+"s") {
		if slices.Contains(ours, form) {
			meanings = append(meanings, []string{form})
			break
		}
	}
	for _, form := range forms {
		for _, meaning := range alternatives(commandWords, form) {
			meanings = append(meanings, strings.Fields(meaning))
		}
	}
	return meanings
}

// search lists the commands that a line may stand for, the most likely first.
func search(root *cobra.Command, l line) (matches []match) {
	terms := termsOf(root, l.words)
	for _, cmd := range leaves(root) {
		if m := rate(cmd, terms, l); m.terms > 0 {
			matches = append(matches, m)
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int {
		return cmp.Or(b.score-a.score, rank(everyday, pathOf(a.cmd)[0])-rank(everyday, pathOf(b.cmd)[0]), rank(looking, a.cmd.Name())-rank(looking, b.cmd.Name()))
	})
	return matches
}

func rank(order []string, word string) int {
	if i := slices.Index(order, word); i >= 0 {
		return i
	}
	return len(order)
}

// rate gives most for each term that names the command, and less for each flag or argument that it takes.
func rate(cmd *cobra.Command, terms []term, l line) (m match) {
	path := pathOf(cmd)
	unnamed := slices.Clone(path)
	for _, t := range terms {
		i := slices.IndexFunc(t.meanings, func(words []string) bool {
			return !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(path, w) })
		})
		if i >= 0 {
			unnamed = slices.DeleteFunc(unnamed, func(w string) bool { return slices.Contains(t.meanings[i], w) })
			m.terms, m.score, m.lastWord = m.terms+1, m.score+t.weight()-4*min(i, 1), t.word
		}
	}
	if m.terms == 0 {
		return m
	}
	arguments := l.words[m.lastWord+1:]
	if m.lastWord > 0 && slices.Contains(kinds, l.words[0]) && takesKind(cmd) { // as in "topic limit orders"
		arguments, m.terms, m.score = slices.Concat(l.words[:1], arguments), m.terms+1, m.score+terms[0].weight()
	}
	if len(arguments) > 1 && slices.Contains(kinds, arguments[0]) && slices.Equal(cli.Placeholders(cmd), []string{strings.ToUpper(arguments[0])}) {
		m.score += 4 // as in "pause group billing"
	}
	m.rewritten = rewrite(cmd, line{arguments, l.flags, l.program})
	if m.misreads(terms, l.words) {
		m.score -= 8
	}
	m.score -= 2*len(unnamed) + 4*m.lost + m.lacking
	if m.named = !slices.Contains(unnamed, cmd.Name()); !m.named {
		m.score -= 6
		if !slices.Contains(looking, cmd.Name()) {
			m.score -= 3
		}
	}
	if slices.Contains(everyday, path[0]) {
		m.score += 4
	} else if slices.Contains(unnamed, path[0]) {
		m.score -= 4
	}
	return m
}

// misreads reports whether a match goes against what the first two words of a line say.
func (m *match) misreads(terms []term, words []string) bool {
	switch {
	case m.lastWord == 0: // a second word such as "resume" is hardly a name
		return slices.ContainsFunc(terms, func(t term) bool { return t.word == 1 && !slices.Contains(kinds, words[1]) })
	case words[0] == cli.KindTopic && len(words) > m.lastWord+1: // the name after it is no group's
		i := slices.Index(m.flags, "--group")
		return i >= 0 && m.flags[i+1] == words[m.lastWord+1] || len(m.args) > 0 && slices.Contains(cli.Placeholders(m.cmd), "GROUP")
	}
	return m.terms == 1 && len(terms) > 1 && terms[1].word == m.lastWord && terms[1].isCommonVerb() // only the "get" of "config get" fits
}

// adviceFor answers a line with a word that no command stands for. known is the number of words that cobra has found as commands.
func adviceFor(words []string, known int) string {
	text := advice["metaq-"+strings.Join(words, "-")]
	if known < len(words) {
		text = cmp.Or(text, advice[strings.Join(words[:known+1], "-")])
		for _, part := range cli.Words(words[known]) {
			text = cmp.Or(text, advice[part], advice[strings.TrimSuffix(part, "s")])
		}
	}
	return text
}
