package guess

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// line is a command line, taken apart without knowing its command.
type line struct {
	words   []string // of the command, and arguments
	flags   []flag
	program []string // -- and what follows it
}

type flag struct {
	typed, name string // with and without dashes
	value       string
	hasValue    bool
}

// verbFlags are how Kafka's tools and kcat name what to do.
var verbFlags = map[string]string{
	"--list": "list", "--create": "create", "--delete": "delete", "--describe": "describe", "--alter": "alter", "--reset-offsets": "rewind",
	"-P": "produce", "-C": "tail", "-L": "overview",
}

// parse needs the command that cobra has found, to tell which flags have a value.
func parse(found *cobra.Command, args []string) (l line) {
	var verbs []string
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			l.program, i = args[i:], len(args)
		case verbFlags[arg] != "" && cli.IsParent(found):
			verbs = append(verbs, verbFlags[arg])
		case !isFlag(arg):
			l.words = append(l.words, arg)
		default:
			var f flag
			f.typed, f.value, f.hasValue = strings.Cut(arg, "=")
			f.name = strings.TrimLeft(f.typed, "-")
			if !f.hasValue && i+1 < len(args) && !isFlag(args[i+1]) && takesValue(found, f.name) {
				i++
				f.value, f.hasValue = args[i], true
			}
			l.flags = append(l.flags, f)
		}
	}
	l.words = slices.Insert(l.words, min(len(l.words), 1), verbs...)
	return l
}

func isFlag(arg string) bool { return len(arg) > 1 && arg[0] == '-' && (arg[1] < '0' || arg[1] > '9') }

func takesValue(found *cobra.Command, name string) bool {
	if f := lookup(found, name); f != nil {
		return f.NoOptDefVal == ""
	}
	for _, cmd := range leaves(found.Root()) {
		if f := lookup(cmd, name); f != nil && (len(name) > 1 || name == "y") && flagWords[name] == "" {
			return f.NoOptDefVal == ""
		}
	}
	if name == "f" { // mostly force or follow
		return lookup(found, "config") != nil
	}
	return flagWords[name] == "" || strings.Contains(flagWords[name], "%")
}

// lookup finds a flag by its name or letter.
func lookup(cmd *cobra.Command, name string) *pflag.Flag {
	if len(name) == 1 {
		return cmd.Flags().ShorthandLookup(name)
	}
	return cmd.Flags().Lookup(name)
}

// leaves lists the commands below cmd that do something and that the help shows.
func leaves(cmd *cobra.Command) (list []*cobra.Command) {
	for _, child := range cmd.Commands() {
		switch {
		case child.Hidden, child.Name() == "help":
		case cli.IsParent(child):
			list = append(list, leaves(child)...)
		default:
			list = append(list, child)
		}
	}
	return list
}

// pathOf is the words of a command after metaq.
func pathOf(cmd *cobra.Command) []string { return strings.Fields(cmd.CommandPath())[1:] }
