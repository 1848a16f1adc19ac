package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/browse"
)

func newMessageTrack() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "track ID",
		Short: "Show which groups have consumed a message",
		Long: "Shows what became of a message in each group that consumes its topic: consumed, filtered (the group does not want it),\n" +
			"pulled (a member has it and has not committed it), not-yet, offline (not consumed, and nobody is connected),\n" +
			"broadcasting (only the members know), uncommitted (by a Kafka group, which may have it).\n" +
			"An id is an offset id, or a unique key, for which --topic is needed.",
		Example: "  metaq message track 7F00000100002A9F0000000000003F29\n  metaq message track --topic orders C0A8006400002A9F0000018C2F3B0001 --output json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	topic := cmd.Flags().StringP("topic", "t", "", "`TOPIC`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			m, err := c.ByID(ctx, *topic, args[0])
			if err != nil {
				return err
			}
			tracks, err := track(ctx, server, c, m)
			if err != nil {
				return err
			}
			if len(tracks) == 0 && *output == cli.FormatTable {
				cli.Done(cmd, "no group consumes topic %s", names.ShownTopic(m.Topic))
				return nil
			}
			return cli.Print(cmd, *output, tracks, trackGrid(tracks))
		})
	}
	return cmd
}

func trackGrid(tracks []admin.Track) cli.Grid {
	g := cli.Grid{Header: []any{"GROUP", "STATE", "MEMBERS", "COMMITTED", "PULLED", "WANTS", "PROBLEM"}}
	for _, t := range tracks {
		g.Add(t.Group, t.State, t.Members, t.Committed, t.Pulled, t.Expression, t.Problem)
	}
	return g
}

func track(ctx context.Context, server *cli.Admin, c *admin.Client, m admin.Message) ([]admin.Track, error) {
	api, err := server.UseCases(ctx, c, m.Broker)
	if err != nil {
		return nil, err
	}
	if api == nil {
		return c.Track(ctx, m)
	}
	groups, err := apiclient.All[browse.Consumption](ctx, api, cli.Path("messages", m.Broker, m.Position, "groups"), 0)
	if cli.Forbidden(err) { // RocketMQ's requests need rights only on the topic and its groups
		return c.Track(ctx, m)
	}
	tracks := []admin.Track{}
	for _, g := range groups {
		if g.Committed == nil { // the shard is led by an older release
			return c.Track(ctx, m)
		}
		tracks = append(tracks, admin.Track{
			Group: g.Group, State: admin.TrackState(g.State), Members: g.Members, Committed: *g.Committed, Pulled: g.Pulled, Expression: g.Expression,
		})
	}
	return tracks, err
}
