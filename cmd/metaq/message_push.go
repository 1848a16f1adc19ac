package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newMessagePush() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "push ID",
		Short: "Have one member of a consumer group consume a message again",
		Long: "Gives a message, by its offset id, to one member of a consumer group, which consumes it at once and says with what result.\n" +
			"Nothing is committed, and no other member gets it.",
		Example: "  metaq message push 7F00000100002A9F0000000000003F29 --group billing --client 10.0.0.1@4711",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	group := cmd.Flags().StringP("group", "g", "", "consumer `GROUP`")
	client := cmd.Flags().String("client", "", "client `ID` of the member, as metaq group members shows it")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *group == "" || *client == "" {
			return cli.Usagef("--group and --client are needed")
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			result, err := c.ConsumeNow(ctx, *group, *client, args[0])
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"RESULT", "TOOK MS", "REMARK"}}
			g.Add(result.Result, result.Took, result.Remark)
			return cli.Print(cmd, *output, result, g)
		})
	}
	return cmd
}
