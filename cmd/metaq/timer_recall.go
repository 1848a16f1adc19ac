package main

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTimerRecall() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "recall POSITION",
		Short:   "Cancel a pending delayed message",
		Example: "  metaq timer recall 1048576 --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, broker, yes := cli.AdminFlags(cmd), brokerFlag(cmd), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "timer")
		if err != nil {
			return err
		}
		if err := cli.Confirm(cmd, *yes, "recall the message at "+args[0]); err != nil {
			return err
		}
		return server.RunOn(cmd, *broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			shard, err := recallTimer(ctx, c, api, *broker, position)
			if err != nil {
				return err
			}
			cli.Done(cmd, "message at %d of %s recalled", position, shard)
			return nil
		})
	}
	return cmd
}

// recallTimer cancels a delayed message, and returns the name of its broker.
func recallTimer(ctx context.Context, c *admin.Client, api *cli.UseCases, broker string, position int64) (string, error) {
	if api != nil {
		shard, err := api.Shard("message")
		if err == nil {
			err = api.Do(ctx, http.MethodDelete, cli.Path("timers", shard, position), nil, nil)
		}
		return shard, err
	}
	t, err := c.Timer(ctx, broker, position)
	if err == nil {
		err = c.RecallTimer(ctx, t)
	}
	return t.Broker, err
}
