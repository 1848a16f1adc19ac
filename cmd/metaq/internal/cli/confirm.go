package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// YesFlag gives a command that destroys something --yes.
func YesFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().BoolP("yes", "y", false, "do it without asking")
}

// Confirm asks on a terminal whether to go on. Elsewhere --yes is needed: scripts say what they mean.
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

// CanConfirm tells early that Confirm could not ask.
func CanConfirm(cmd *cobra.Command, yes bool, what string) error {
	if !yes && !IsTerminal(cmd.InOrStdin()) {
		return Usagef("%s: add --yes", what)
	}
	return nil
}

// DryRunFlag gives a command that changes something --dry-run.
func DryRunFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("dry-run", false, "only say what would be done")
}
