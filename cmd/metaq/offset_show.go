package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newOffsetShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Show the committed offsets of a group in a topic",
		Example: "  metaq offset show --group billing --topic orders\n  metaq offset show --group caches --topic prices --members",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output, of := cli.RemoteFlags(cmd), cli.OutputFlag(cmd), addOffsetFlags(cmd)
	members := cmd.Flags().Bool("members", false, "the progress of each member instead, of a group in broadcast mode whose progress the server keeps")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := of.check(); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			if *members {
				ids, err := c.MembersIn(ctx, of.group, of.topic)
				if err != nil {
					return err
				}
				return showMembers(ctx, cmd, c, *output, of, ids)
			}
			offsets, err := c.Offsets(ctx, of.whose(), of.topic)
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"BROKER", "QUEUE", "MIN", "COMMITTED", "MAX", "LAG"}}
			for _, o := range offsets {
				lag := any("-")
				if o.Committed != admin.NoOffset {
					lag = o.Max - o.Committed
				}
				g.Add(o.Broker, o.ID, o.Min, offsetText(o.Committed), o.Max, lag)
			}
			return cli.Print(cmd, *output, offsets, g)
		})
	}
	return cmd
}

// memberOffsets is where a member is.
type memberOffsets struct {
	Member  string              `json:"member"`
	Offsets []admin.GroupOffset `json:"offsets"`
}

func showMembers(ctx context.Context, cmd *cobra.Command, c *admin.Client, output cli.Format, of *offsetFlags, ids []string) error {
	all := []memberOffsets{}
	g := cli.Grid{Header: []any{"MEMBER", "BROKER", "QUEUE", "MIN", "PROGRESS", "MAX", "LAG"}}
	for _, id := range ids {
		offsets, err := c.Offsets(ctx, admin.MemberOf(of.group, id), of.topic)
		if err != nil {
			return err
		}
		all = append(all, memberOffsets{id, offsets})
		for _, o := range offsets {
			lag := any("-")
			if o.Committed != admin.NoOffset {
				lag = o.Max - o.Committed
			}
			g.Add(id, o.Broker, o.ID, o.Min, offsetText(o.Committed), o.Max, lag)
		}
	}
	return cli.Print(cmd, output, all, g)
}

func offsetText(offset int64) any {
	if offset == admin.NoOffset {
		return "none"
	}
	return offset
}
