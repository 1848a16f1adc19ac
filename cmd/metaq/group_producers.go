package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newGroupProducers() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "producers [GROUP]",
		Short:   "Show which producers are connected, of one producer group or all",
		Example: "  metaq group producers\n  metaq group producers checkout --output json",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			list, err := c.Producers(ctx)
			if err != nil {
				return err
			}
			if len(args) == 1 {
				list = slices.DeleteFunc(list, func(p admin.Producer) bool { return p.Group != args[0] })
				if len(list) == 0 {
					cli.Done(cmd, "nobody%s is connected; `metaq group producers` lists all", ofProducerGroup(args[0]))
				}
			}
			g := cli.Grid{Header: []any{"GROUP", "CLIENT", "ADDRESS", "LANGUAGE", "VERSION", "BROKERS", "SEEN"}}
			for _, p := range list {
				g.Add(p.Group, p.ClientID, p.Addr, p.Language, versionOf(&p.Member), strings.Join(p.Brokers, " "), cli.Moment(p.Seen))
			}
			return cli.Print(cmd, *output, list, g)
		})
	}
	return cmd
}
