package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newOffsetReset() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Move the offsets of a group backward or forward",
		Long: "Sets the offsets of a consumer group in a topic to a place: earliest, latest, an offset, a time, or how long ago.\n" +
			"Members that are connected go on from there. In a broadcast group all members move, or the one named by --member.\n" +
			"--dry-run only shows what would be set.",
		Example: "  metaq offset reset --group billing --topic orders --to earliest --dry-run\n" +
			"  metaq offset reset --group billing --topic orders --to 2026-11-30T12:00 --yes\n" +
			"  metaq offset reset --group billing --topic orders --to 2h --queue 3 --yes\n" +
			"  metaq offset reset --group caches --topic prices --member 10.0.0.7@DEFAULT --to 1h --yes",
		Args: cli.Args(cobra.NoArgs),
	}
	server, output, of, yes := cli.AdminFlags(cmd), cli.OutputFlag(cmd), addOffsetFlags(cmd), cli.YesFlag(cmd)
	to := cmd.Flags().String("to", "", "`PLACE`: earliest, latest, an offset, a date, or how long ago")
	only, dryRun, create := cli.QueueFlags(cmd), dryRunFlag(cmd), createGroupFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := of.check(); err != nil {
			return err
		}
		if *to == "" {
			return cli.Usagef("--to is needed")
		}
		position, err := cli.PositionText(*to, time.Now())
		if err != nil {
			return err
		}
		reset := inQueues(manage.Reset{To: position, CreateGroup: *create}, only)
		what := fmt.Sprintf("set these offsets of group %s in topic %s", of.whose(), of.topic)
		if err := cli.CanConfirm(cmd, *yes || *dryRun, what); err != nil {
			return err
		}
		return server.RunOn(cmd, only.Broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			return carryOut(ctx, cmd, c, api, change{of: of, what: what, reset: reset, output: *output, yes: *yes, dryRun: *dryRun})
		})
	}
	return cmd
}
