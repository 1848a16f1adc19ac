package main

import (
	"cmp"
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

func newGroupShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show GROUP",
		Short:   "Show how a consumer group is configured",
		Example: "  metaq group show billing",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			g, err := c.Group(ctx, args[0])
			if cli.Forbidden(err) {
				g, err = groupByName(ctx, server, c, args[0], err)
			}
			if err != nil {
				return err
			}
			shown := groupGrid([]admin.Group{g})
			shown.Header = append(shown.Header, "ATTRIBUTES")
			for i := range shown.Rows {
				shown.Rows[i] = append(shown.Rows[i], attributesText(g.Brokers[i].Attributes))
			}
			addID(&shown, g.ID)
			api, _ := server.UseCases(ctx, c, "") // without them there are no warnings
			cli.Warn(cmd, api.GroupOrNone(ctx, args[0]).Config.Warnings...)
			return cli.Print(cmd, *output, g, shown)
		})
	}
	return cmd
}

// groupByName reads a group for a caller who may not list all groups. If the server has no use cases, the error is that refusal.
func groupByName(ctx context.Context, server *cli.Admin, c *admin.Client, name string, refusal error) (admin.Group, error) {
	api, err := server.UseCases(ctx, c, "")
	if api == nil {
		return admin.Group{}, cmp.Or(err, refusal)
	}
	var found manage.Group
	if err := api.Do(ctx, http.MethodGet, cli.Path("groups", name), nil, &found); err != nil {
		return admin.Group{}, err
	}
	g, config := admin.Group{Name: name, ID: found.ID, System: message.IsSystemGroup(name) || message.IsPredefinedGroup(name)}, found.Config
	brokers, err := c.Brokers(ctx)
	for _, b := range brokers {
		g.Brokers = append(g.Brokers, admin.GroupConfig{
			Broker: b.Name, ConsumeEnable: config.Consume, FromMinEnable: config.FromMin, BroadcastEnable: config.Broadcast, Orderly: config.Orderly,
			RetryQueues: config.RetryQueues, RetryMaxTimes: config.RetryMax, NotifyChanges: config.Notify, TimeoutMinutes: config.TimeoutMinutes,
			Attributes: config.Attributes,
		})
	}
	return g, err
}
