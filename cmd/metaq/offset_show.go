package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newOffsetShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Show the committed offsets of a group in a topic",
		Example: "  metaq offset show --group billing --topic orders\n  metaq offset show --group caches --topic prices --members",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output, of := cli.AdminFlags(cmd), cli.OutputFlag(cmd), addOffsetFlags(cmd)
	only := cli.QueueFlags(cmd)
	members := cmd.Flags().Bool("members", false, "the progress of each broadcast member instead")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := of.check(); err != nil {
			return err
		}
		return server.RunOn(cmd, "", func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if *members {
				ids, err := broadcasterIDs(ctx, c, api, of)
				if err == nil && len(ids) == 0 {
					err = cli.ClassicDirectory(c).Require(ctx)
				}
				if err != nil {
					return err
				}
				return showMembers(ctx, cmd, c, api, *output, of, only, ids)
			}
			offsets, err := selectedOffsets(ctx, c, api, *of, only)
			if err == nil && !slices.ContainsFunc(offsets, func(o queueOffset) bool { return o.Committed != admin.NoOffset }) {
				err = explainNoOffsets(ctx, cmd, c, api, of)
			}
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"BROKER", "QUEUE", "MIN", "COMMITTED", "MAX", "LAG"}}
			for _, o := range offsets {
				g.Add(o.Broker, o.ID, o.Min, offsetText(o.Committed), o.Max, o.lag)
			}
			return cli.Print(cmd, *output, offsets, g)
		})
	}
	return cmd
}

// explainNoOffsets fails for a group that does not exist. A member without offsets may just be offline, so that case only prints a remark.
func explainNoOffsets(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, of *offsetFlags) error {
	if err := cli.ClassicDirectory(c).Require(ctx); err != nil || of.member == "" {
		return err
	}
	if ids, err := broadcasterIDs(ctx, c, api, of); err == nil && !slices.Contains(ids, of.member) {
		cli.Done(cmd, "note: group %s has no broadcast member %q%s; --members lists them", of.group, of.member, nearHint(of.member, ids))
	}
	return nil
}

// broadcasterIDs lists the broadcast members of a topic. Without the use case, only those with stored progress are known.
func broadcasterIDs(ctx context.Context, c *admin.Client, api *cli.UseCases, of *offsetFlags) (ids []string, _ error) {
	members, err := readBroadcasters(ctx, api, of.group, of.topic)
	if err != nil || members == nil {
		return c.MembersIn(ctx, of.group, of.topic)
	}
	for _, m := range members {
		ids = append(ids, m.Member)
	}
	return ids, nil
}

// memberOffsets is the offsets of one group member.
type memberOffsets struct {
	Member  string        `json:"member"`
	Offsets []queueOffset `json:"offsets"`
}

func showMembers(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, output cli.Format, of *offsetFlags, only *cli.Queues, ids []string) error {
	all := []memberOffsets{}
	g := cli.Grid{Header: []any{"MEMBER", "BROKER", "QUEUE", "MIN", "PROGRESS", "MAX", "LAG"}}
	for _, id := range ids {
		offsets, err := selectedOffsets(ctx, c, api, offsetFlags{of.group, of.topic, id}, only)
		if err != nil {
			return err
		}
		all = append(all, memberOffsets{id, offsets})
		for _, o := range offsets {
			g.Add(id, o.Broker, o.ID, o.Min, offsetText(o.Committed), o.Max, o.lag)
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

// queueOffset is a group's offset in one queue.
type queueOffset struct {
	admin.GroupOffset
	lag any // a cell of the table
}

func withLag(o admin.GroupOffset, lag int64) queueOffset {
	if o.Committed == admin.NoOffset {
		return queueOffset{o, "-"}
	}
	return queueOffset{o, lag}
}

// selectedOffsets is readOffsets for the queues that --broker and --queue select.
func selectedOffsets(ctx context.Context, c *admin.Client, api *cli.UseCases, of offsetFlags, only *cli.Queues) ([]queueOffset, error) {
	offsets, err := readOffsets(ctx, c, api, of)
	if err != nil {
		return nil, err
	}
	return cli.InQueues(only, offsets, func(o queueOffset) admin.Queue { return o.Queue })
}

// readOffsets lists the offsets of a group or member. The server's lag counts unacknowledged pops, and leaves out what retention has deleted.
func readOffsets(ctx context.Context, c *admin.Client, api *cli.UseCases, of offsetFlags) ([]queueOffset, error) {
	list := []queueOffset{}
	if api != nil {
		queues, err := apiclient.All[manage.Progress](ctx, api, of.path()+"&limit=1000", 0)
		for _, q := range queues {
			queue := admin.Queue{Topic: q.Topic, Broker: q.Shard, ID: q.Queue}
			list = append(list, withLag(admin.GroupOffset{Queue: queue, Min: q.Min, Committed: q.Offset, Max: q.Max}, q.Lag))
		}
		if cli.ProblemCode(err) != "group-not-found" { // a deleted group may have kept its offsets
			return list, err
		}
	}
	offsets, err := c.Offsets(ctx, of.whose(), of.topic)
	for _, o := range offsets {
		list = append(list, withLag(o, o.Max-o.Committed))
	}
	return list, err
}
