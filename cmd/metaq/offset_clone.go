package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newOffsetClone() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "clone",
		Short: "Give a group the offsets of another one in a topic",
		Long: "Sets the offsets of a consumer group in a topic to those of another group. A group that is not there yet is made.\n" +
			"--dry-run only shows what would be set.",
		Example: "  metaq offset clone --from billing --group billing-2 --topic orders --dry-run\n" +
			"  metaq offset clone --from billing --group billing-2 --topic orders --yes",
		Args: cli.Args(cobra.NoArgs),
	}
	server, output, of, yes, dryRun := cli.AdminFlags(cmd), cli.OutputFlag(cmd), addOffsetFlags(cmd), cli.YesFlag(cmd), dryRunFlag(cmd)
	only := cli.QueueFlags(cmd)
	from := cmd.Flags().String("from", "", "`GROUP` whose offsets are taken")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := of.check(); err != nil {
			return err
		}
		if *from == "" || *from == of.whose() {
			return cli.Usagef("--from is needed, and must be another group than --group")
		}
		what := fmt.Sprintf("give group %s the offsets of %s in topic %s", of.whose(), *from, of.topic)
		if err := cli.CanConfirm(cmd, *yes || *dryRun, what); err != nil {
			return err
		}
		reset := manage.Reset{LikeGroup: *from, CreateGroup: true} // a clone is usually for a new group
		return server.RunOn(cmd, only.Broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			return carryOut(ctx, cmd, c, api, change{of: of, what: what, reset: inQueues(reset, only), output: *output, yes: *yes, dryRun: *dryRun})
		})
	}
	return cmd
}
