package main

import (
	"context"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

func newDoctor() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor [DIR]",
		Short: "Check machine, configuration and data, and say what to do",
		Long: "Checks the machine (open files, disk, clock, kernel), the configuration (the same flags as `metaq server`) and the data folder.\n" +
			"It names files with secrets that other users can read.\n" +
			"With --production, it checks a running cluster against the checklist for production instead, and gives the command for each miss.\n" +
			"It changes nothing. The exit code is 1 when a check failed; warnings are no failure.",
		Example: "  metaq doctor\n  metaq doctor /var/lib/metaq --config /etc/metaq/broker.conf\n  metaq doctor --production --server mq.example.com",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}
	flags := addSettingsFlags(cmd)
	local := flagNames(cmd)
	api, output := cli.SlowAPIFlags(cmd, 30*time.Second), cli.OutputFlag(cmd)
	production := cmd.Flags().Bool("production", false, "check a running cluster against the checklist for production")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var list []doctor.Finding
		switch {
		case *production && (len(args) > 0 || slices.ContainsFunc(local, cmd.Flags().Changed)):
			return cli.Usagef("--production asks the running nodes, so it takes no folder and no settings")
		case *production:
			err = api.Run(cmd, func(ctx context.Context, c *apiclient.Client) (err error) {
				list, err = apiclient.All[doctor.Finding](ctx, c, "/checklist", 0)
				return err
			})
		case cmd.Flags().Changed("server"), cmd.Flags().Changed("context"):
			return cli.Usagef("add --production to check a running cluster")
		default:
			list = doctor.Examine(flags.sources(), append(args, "")[0], cli.LoginFile())
		}
		if err != nil {
			return err
		}
		if err := printFindings(cmd, *output, list); err != nil {
			return err
		}
		for _, f := range list {
			if f.State == doctor.Fail {
				return &cli.ReportedError{What: "a check failed"}
			}
		}
		return nil
	}
	return cmd
}

func flagNames(cmd *cobra.Command) (names []string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

func printFindings(cmd *cobra.Command, f cli.Format, list []doctor.Finding) error {
	w := cmd.OutOrStdout()
	paint := map[doctor.State]text.Color{doctor.OK: text.FgGreen, doctor.Warn: text.FgYellow, doctor.Fail: text.FgRed}
	g := cli.Grid{Header: []any{"", "check", "found"}}
	for _, l := range list {
		g.Add(cli.Colour(w, paint[l.State], string(l.State)), l.Check, l.Found)
		if l.Do != "" {
			g.Add("", "", "→ "+l.Do)
		}
	}
	return cli.Print(cmd, f, list, g)
}
