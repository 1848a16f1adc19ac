package guess

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// maxOthers bounds the commands that a hint names besides the most likely one.
const maxOthers = 3

// Explain adds the correct usage to the error about a command line.
func Explain(root *cobra.Command, args []string, err error) error {
	found, _, _ := root.Find(args)
	l := parse(found, args)
	found, rest, _ := root.Find(l.words)                                        // cobra may have taken a command for the value of an unknown flag
	if cli.IsParent(found) && len(rest) > 0 && slices.Contains(args, rest[0]) { // cobra blames the first flag
		err = cli.NoCommand(rest[0])
	}
	return fmt.Errorf("%w%s", err, hint(found, l, rest, args))
}

// hint takes the command that the first words of a line name, and the rest of the words.
func hint(found *cobra.Command, l line, rest, args []string) string {
	root, known := found.Root(), len(l.words)-len(rest)
	matches := search(root, l)
	exact := known > 0 && len(matches) > 0 && matches[0].terms > known
	if !exact && len(rest) > 0 && (cli.IsParent(found) || len(cli.Placeholders(found)) == 0 && found.Parent() == root) {
		if text := adviceFor(l.words, known); text != "" {
			return "; " + text
		}
	}
	if cli.IsParent(found) {
		return hintAtCommands(found, matches, known)
	}
	own := rewrite(found, line{rest, l.flags, l.program})
	// A surplus argument may name the command, as in "server status", or belong to a neighbour, as in "topic list orders".
	better := func(m match) bool {
		return m.lost < own.lost && (m.lastWord >= known || m.terms == known && m.cmd.Parent() == found.Parent())
	}
	if i := slices.IndexFunc(matches, better); i >= 0 && len(rest) > 0 && matches[i].terms == matches[0].terms {
		own = matches[i].rewritten
	}
	return hintAtForm(own, args)
}

func hintAtCommands(parent *cobra.Command, matches []match, known int) string {
	text := ""
	if len(matches) > 0 {
		text = "; did you mean " + matches[0].String() + "?" + lines(matches[0].remarks)
		if matches[0].lost > 0 {
			text += "\nsee " + matches[0].cmd.CommandPath() + " --help"
		}
		var others []string
		for _, m := range runnersUp(matches) {
			others = append(others, m.String())
		}
		if others != nil {
			text += "\nor " + strings.Join(others, " or ")
		}
		if matches[0].lastWord >= known && matches[0].terms > known {
			return text
		}
	}
	var names []string
	for _, child := range parent.Commands() {
		if child.IsAvailableCommand() {
			names = append(names, child.Name())
		}
	}
	return text + "\n" + parent.CommandPath() + " has the commands " + strings.Join(names, ", ") + "; see " + parent.CommandPath() + " --help"
}

// runnersUp are the matches that are almost as likely as the first.
func runnersUp(matches []match) []match {
	const margin = 4
	best := matches[0]
	others := slices.DeleteFunc(slices.Clone(matches[1:]), func(m match) bool {
		return m.terms < best.terms || m.score < best.score-margin || !m.named && !slices.Contains(looking, m.cmd.Name())
	})
	return others[:min(len(others), maxOthers)]
}

func hintAtForm(r rewritten, typed []string) string {
	help := "see " + r.cmd.CommandPath() + " --help"
	unchanged := r.lost == 0 && r.lacking == 0 && r.cmd.ValidateArgs(r.args) != nil ||
		slices.Equal(slices.Concat(pathOf(r.cmd), r.args, r.flags, r.program), typed)
	switch {
	case unchanged:
		return "; " + help
	case r.lost == 0:
		return "; did you mean " + r.String() + "?"
	}
	if own := ownFlags(r.cmd); own != nil && r.remarks != nil {
		help = "its flags are " + strings.Join(own, " ") + "; " + help
	}
	return "; did you mean " + r.String() + "?" + lines(r.remarks) + "\n" + help
}

// ownFlags leaves out the flags that say where and how to connect.
func ownFlags(cmd *cobra.Command) (names []string) {
	connection := &cobra.Command{}
	cli.RemoteFlags(connection)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" && connection.Flags().Lookup(f.Name) == nil {
			names = append(names, "--"+f.Name)
		}
	})
	return names
}

func lines(texts []string) (joined string) {
	for _, text := range texts {
		joined += "\n" + text
	}
	return joined
}

// Commands lists the commands that some words may stand for, or else gives advice.
func Commands(root *cobra.Command, words []string) (paths []string, text string) {
	_, rest, _ := root.Find(words)
	matches := search(root, line{words: words})
	if text = adviceFor(words, len(words)-len(rest)); text != "" || len(matches) == 0 {
		return nil, text
	}
	for _, m := range slices.Concat(matches[:1], runnersUp(matches)) {
		paths = append(paths, strings.Join(pathOf(m.cmd), " "))
	}
	return paths, ""
}
