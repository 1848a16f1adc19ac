package main

import (
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

func newLogRepair() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repair DIR",
		Short: "Save what a damaged log still has, so that a server starts again",
		Long: "Reads the logs below DIR (a data folder, that of a shard, or a log), shows what is damaged and which messages are lost with it, asks, and\n" +
			"closes the gaps: everything before and behind them stays as it is and where it is. What the damaged parts held is copied beside the log first.\n" +
			"Where a single byte is wrong it is put back, and nothing is lost. No server may use the folder. --dry-run only shows what would be done.",
		Example: "  metaq log repair ./data --dry-run\n  metaq log repair /var/lib/metaq --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	output, yes := cli.OutputFlag(cmd), cli.YesFlag(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only show what is damaged, and what would be lost")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dirs, err := doctor.Logs(args[0])
		if err != nil {
			return err
		}
		what := "close the gaps of the log in " + args[0]
		if err := cli.CanConfirm(cmd, *yes || *dryRun, what); err != nil {
			return err
		}
		var logs []*doctor.Repair
		damaged := false
		for _, dir := range dirs {
			if err := doctor.NotInUse(dir); err != nil {
				return err
			}
			line := cli.NewStatusLine(cmd)
			l, err := planRepair(line, dir)
			line.Clear()
			if err != nil {
				return err
			}
			logs = append(logs, l)
			damaged = damaged || len(l.Gaps) > 0
		}
		if !damaged || *dryRun {
			return printRepair(cmd, *output, logs)
		}
		if *output == cli.FormatTable { // JSON is one value, at the end
			if err := printRepair(cmd, *output, logs); err != nil {
				return err
			}
		}
		if err := cli.Confirm(cmd, *yes, what); err != nil {
			return err
		}
		for _, l := range logs {
			if err := l.Apply(); err != nil {
				return err
			}
			if len(l.Copies) > 0 {
				cli.Done(cmd, "%s is whole again; what was there before is in %s", l.Dir, l.Copies)
			}
		}
		if *output == cli.FormatJSON {
			return printRepair(cmd, *output, logs)
		}
		return nil
	}
	return cmd
}

// planRepair is doctor.PlanRepair with a bar on a terminal.
func planRepair(line *cli.StatusLine, dir string) (*doctor.Repair, error) {
	line.Set("%s is read", dir)
	progress := everySoOften()
	return doctor.PlanRepair(dir, func(done float64) { progress(func() { line.Set("%s messages %s", dir, cli.Bar(done)) }) })
}

func printRepair(cmd *cobra.Command, output cli.Format, logs []*doctor.Repair) error {
	g := cli.Grid{Header: []any{"FILE", "FROM", "TO", "ENTRIES LOST", "MESSAGES LOST", "MESSAGES SAVED"}}
	for _, l := range logs {
		for _, one := range l.Gaps {
			messages := "none: it can be put back"
			if one.Entries > 0 {
				messages = shard.DescribeLost(one.Lost)
			}
			g.Add(one.File, one.From, one.To, one.Entries, messages, one.Saved)
		}
	}
	if len(g.Rows) == 0 && output == cli.FormatTable {
		cli.Done(cmd, "nothing is damaged, so there is nothing to repair; if a server does not start, see what metaq doctor says")
		return nil
	}
	return cli.Print(cmd, output, logs, g)
}
