package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Parent returns a command that only groups subcommands. Run alone, it prints its help; an unknown subcommand is a usage error.
func Parent(cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return NoCommand(args[0])
	}
	return cmd
}

// NoCommand returns the error for an unknown subcommand.
func NoCommand(word string) error { return NewFormError(fmt.Errorf("there is no command %q", word)) }

// IsParent reports whether a command does nothing but lead to its sub-commands.
func IsParent(cmd *cobra.Command) bool { return cmd.HasSubCommands() && len(Placeholders(cmd)) == 0 }

// Args wraps an argument check so that its failure is a usage error.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch err := check(cmd, args); {
		case err == nil:
			return nil
		case len(Placeholders(cmd)) == 0: // cobra would call the argument a command
			return NewFormError(fmt.Errorf("%s takes no arguments", cmd.CommandPath()))
		default:
			return NewFormError(err)
		}
	}
}

// Placeholders returns the argument placeholders in a command's usage line, such as TOPIC.
func Placeholders(cmd *cobra.Command) []string {
	return strings.Fields(strings.NewReplacer("[", "", "]", "", "...", "").Replace(cmd.Use))[1:]
}
