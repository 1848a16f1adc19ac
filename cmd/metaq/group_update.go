package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newGroupUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update GROUP",
		Short:   "Change the given options of a consumer group",
		Example: "  metaq group update billing --retry-max 3\n  metaq group update billing --consume=false",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.RemoteFlags(cmd), addGroupFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := flags.apply(&admin.GroupConfig{}); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			g, err := c.Group(ctx, args[0])
			if err != nil {
				return err
			}
			configs := onBroker(g, flags.broker)
			if len(configs) == 0 {
				return fmt.Errorf("group %s on broker %s %w", g.Name, flags.broker, admin.ErrNotThere)
			}
			shards, err := c.Shards(ctx)
			if err != nil {
				return err
			}
			if flags.broker == "" && len(shards) == len(configs) { // the shards of a cluster share one configuration
				configs = configs[:1]
				configs[0].Broker = ""
			}
			for _, config := range configs {
				if err := flags.apply(&config); err != nil {
					return err
				}
				if err := c.PutGroup(ctx, g.Name, config); err != nil {
					return err
				}
			}
			cli.Done(cmd, "group %s updated", g.Name)
			return nil
		})
	}
	return cmd
}
