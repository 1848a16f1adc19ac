package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newGroupShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show GROUP",
		Short:   "Show how a consumer group is configured",
		Example: "  metaq group show billing",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			g, err := c.Group(ctx, args[0])
			if err != nil {
				return err
			}
			shown := groupGrid([]admin.Group{g})
			shown.Header = append(shown.Header, "ATTRIBUTES")
			for i := range shown.Rows {
				shown.Rows[i] = append(shown.Rows[i], attributesText(g.Brokers[i].Attributes))
			}
			return cli.Print(cmd, *output, g, shown)
		})
	}
	return cmd
}
