package cli

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"
)

// result is the JSON output of a command that changes something and prints no data.
type result struct {
	Command  string   `json:"command"`
	Messages []string `json:"messages"`
}

// report collects a result while a command runs.
type report struct {
	mu      sync.Mutex
	result  result
	printed bool // the command has a result of its own
}

type reportKey struct{}

// reportOf returns nil unless the command runs with --output json under [withReport].
func reportOf(cmd *cobra.Command) *report {
	if cmd.Context() == nil {
		return nil
	}
	r, _ := cmd.Context().Value(reportKey{}).(*report)
	return r
}

func (r *report) add(message string) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.result.Messages = append(r.result.Messages, message)
	}
}

// ReportOutput adds --output to a command that prints no data. With json, the command's [Done] messages are printed as one object.
func ReportOutput(cmd *cobra.Command) {
	cmd.RunE = withReport(OutputFlag(cmd), cmd.RunE)
}

func withReport(format *Format, run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if *format != FormatJSON {
			return run(cmd, args)
		}
		r := &report{result: result{Command: strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")}}
		cmd.SetContext(context.WithValue(cmd.Context(), reportKey{}, r))
		if err := run(cmd, args); err != nil || r.printed {
			return err
		}
		return Print(cmd, FormatJSON, r.result, Grid{})
	}
}

// Done prints a one-line status message on stderr.
func Done(cmd *cobra.Command, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	reportOf(cmd).add(message)
	fmt.Fprintln(cmd.ErrOrStderr(), Escape(ShowNames(cmd, message)))
}

// DoneLines is [Done] for a text of several lines. Names stay as they are.
func DoneLines(cmd *cobra.Command, text string) {
	reportOf(cmd).add(text)
	fmt.Fprintln(cmd.ErrOrStderr(), EscapeLines(text))
}

// PrintStatement prints a text that is the result of a command under [ReportOutput]. With --output json the text is one of the messages.
func PrintStatement(cmd *cobra.Command, text string) {
	if reportOf(cmd) != nil {
		DoneLines(cmd, strings.TrimSuffix(text, "\n"))
		return
	}
	fmt.Fprint(cmd.OutOrStdout(), EscapeLines(text))
}
