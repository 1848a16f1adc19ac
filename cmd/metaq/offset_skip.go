package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newOffsetSkip() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "skip",
		Short: "Skip the backlog of a group in a topic",
		Long: "Sets the offsets of a consumer group in a topic to the end of its queues. Members that are connected go on from there;\n" +
			"what they have fetched already they still consume.",
		Example: "  metaq offset skip --group billing --topic orders --dry-run\n  metaq offset skip --group billing --topic orders --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output, of, yes, dryRun := cli.AdminFlags(cmd), cli.OutputFlag(cmd), addOffsetFlags(cmd), cli.YesFlag(cmd), dryRunFlag(cmd)
	only, create := cli.QueueFlags(cmd), createGroupFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := of.check(); err != nil {
			return err
		}
		what := fmt.Sprintf("have group %s skip what it has not consumed of topic %s", of.whose(), of.topic)
		if err := cli.CanConfirm(cmd, *yes || *dryRun, what); err != nil {
			return err
		}
		reset := inQueues(manage.Reset{To: "latest", CreateGroup: *create}, only)
		return server.RunOn(cmd, only.Broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			return carryOut(ctx, cmd, c, api, change{of: of, what: what, reset: reset, output: *output, yes: *yes, dryRun: *dryRun})
		})
	}
	return cmd
}
