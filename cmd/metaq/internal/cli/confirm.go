package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// YesFlag adds --yes to a destructive command.
func YesFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().BoolP("yes", "y", false, "do it without asking")
}

// Confirm asks the user on a terminal whether to continue. Without a terminal, it requires --yes.
func Confirm(cmd *cobra.Command, yes bool, what string) error {
	if err := CanConfirm(cmd, yes, what); err != nil || yes {
		return err
	}
	in := cmd.InOrStdin()
	fmt.Fprintf(cmd.ErrOrStderr(), "%s? [y/N] ", Escape(ShowNames(cmd, what)))
	typed := make(chan string, 1)
	go func() { // a read cannot be interrupted; it ends with the process
		answer, _ := bufio.NewReader(in).ReadString('\n') // an end without an answer is a no
		typed <- strings.ToLower(strings.TrimSpace(answer))
	}()
	select {
	case answer := <-typed:
		if answer == "y" || answer == "yes" {
			return nil
		}
	case <-cmd.Context().Done():
	}
	return &ReportedError{What: "not confirmed"}
}

// CanConfirm checks in advance that [Confirm] will be able to get a confirmation.
func CanConfirm(cmd *cobra.Command, yes bool, what string) error {
	if !yes && !IsTerminal(cmd.InOrStdin()) {
		return Usagef("%s: add --yes", what)
	}
	return nil
}

// DryRunFlag adds --dry-run to a command.
func DryRunFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("dry-run", false, "only say what would be done")
}
