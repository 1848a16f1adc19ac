package approvalcmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// NewEnvironment returns the command `metaq environment`.
func NewEnvironment() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "environment", Short: "Say whether topics and groups are applied for, and by which rules",
		Example: "  metaq environment set controlled --name production --yes\n  metaq environment set --file production.yaml --dry-run",
	})
	cmd.AddCommand(newEnvironmentSet(), cli.SetupAPICommand(&cobra.Command{Use: "show", Short: "Show the environment and its rules", Example: "  metaq environment show"},
		cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
			var e approval.Environment
			if err := c.Do(ctx, http.MethodGet, "/environment", nil, &e); err != nil {
				return err
			}
			return printEnvironment(c, e)
		}))
	return cmd
}

func newEnvironmentSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set [MODE]", Short: "Make the environment open, trial or controlled, or replace it from a file",
		Example: "  metaq environment set trial --name daily\n  metaq environment set --file production.yaml --yes",
	}
	f := cmd.Flags()
	file := f.StringP("file", "f", "", "YAML or JSON `FILE` with the whole environment; with --dry-run it is checked without a server")
	name, link := f.String("name", "", "what it is called, like production"), f.String("url", "", "`URL` at which people reach this server, for links in refusals")
	production := f.Bool("production", false, "show it in the colour of production (default: if it is controlled, or its name begins with prod)")
	yes, dryRun := cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		if len(c.Args) == 0 && *file+*name+*link == "" && !f.Changed("production") {
			return cli.Usagef("nothing to set: give a mode (open, trial or controlled) or --file")
		}
		e, err := baseEnvironment(ctx, c, *file)
		if err != nil {
			return err
		}
		e.Mode, e.Name, e.URL = append(c.Args, e.Mode)[0], cmp.Or(*name, e.Name), cmp.Or(*link, e.URL)
		if f.Changed("production") {
			e.Production = production
		}
		if e, err = e.Checked(); err != nil {
			return cli.Usagef("%s: %w", cmp.Or(*file, "environment"), err)
		}
		if *dryRun {
			return printEnvironment(c, e)
		}
		if err := cli.Confirm(cmd, *yes || e.Mode == approval.Open, "set the environment, so that "+consequence(e)); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodPut, "/environment", e, fmt.Sprintf("environment %s is set: %s", e.Name, consequence(e)))
	})
}

// baseEnvironment is what arguments change: that of a file, or else the server's.
func baseEnvironment(ctx context.Context, c cli.Call, file string) (e approval.Environment, err error) {
	if file == "" {
		err = c.Do(ctx, http.MethodGet, "/environment", nil, &e)
	} else {
		err = readEnvironment(c.Cmd, file, &e)
	}
	if e.Name == e.Mode { // the default, which follows the mode
		e.Name = ""
	}
	return e, err
}

func readEnvironment(cmd *cobra.Command, file string, e *approval.Environment) error {
	text, err := cli.ReadText(cmd, file)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	if err := daemon.ReadDocument(text, e); err != nil {
		return cli.Usagef("%s: %w", file, err)
	}
	return nil
}

func consequence(e approval.Environment) string {
	switch e.Mode {
	case approval.Trial:
		return fmt.Sprintf("topics and groups that nobody adopts, existing ones too, are deleted after %d days", e.TrialDays)
	case approval.Controlled:
		return "new topics and groups need approval, and so do producer groups that were not connected when that began"
	}
	return "no application is needed"
}

func printEnvironment(c cli.Call, e approval.Environment) error {
	if c.Format == cli.FormatTable {
		term := "do not expire"
		if e.TermDays > 0 {
			term = fmt.Sprintf("last %d days", e.TermDays)
		}
		if e.LimitPercent > 0 {
			term += fmt.Sprintf(", and limit a topic to %d %% of its declared rate", e.LimitPercent)
		}
		fmt.Fprintf(c.Cmd.OutOrStdout(), "%s (%s): %s.\nApprovals %s. Warnings come %d days ahead.\n\n", cli.Escape(e.Name), e.Mode, consequence(e), term, e.WarnDays)
	}
	g := cli.Grid{Header: []any{"RULE", "CHECK", "KIND", "PASSES", "OTHERWISE"}}
	for _, r := range e.Rules {
		passes := cli.OrDash(r.Pattern)
		if r.Max > 0 {
			passes = "at most " + strconv.FormatInt(r.Max, 10)
		}
		g.Add(r.Name, r.Check, cmp.Or(r.Kind, "all"), passes, r.Otherwise)
	}
	return cli.Print(c.Cmd, c.Format, e, g)
}
