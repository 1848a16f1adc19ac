package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newGroupProgress() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "progress GROUP",
		Short: "Show the offset and lag of a group in each queue",
		Long: "Shows the offset and lag of a consumer group in each queue, and how long the oldest message has waited.\n" +
			"For a broadcast group the queues show the slowest connected member, and a second table shows each member.\n" +
			"For a Kafka group the table has the partition numbers, and the member of each partition.",
		Example: "  metaq group progress billing\n  metaq group progress billing --output json | jq 'map(.lag) | add'\n  metaq group progress caches --members",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	only := cli.QueueFlags(cmd)
	onlyMembers := cmd.Flags().Bool("members", false, "only the lag of each broadcast member")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *onlyMembers && !allQueues(only) {
			return cli.Usagef("--members sums over all queues: for single ones, use `metaq offset show --members`")
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			api, err := server.UseCases(ctx, c, "")
			if !*onlyMembers {
				return showProgress(ctx, cmd, c, api, *output, args[0], only) // RocketMQ's requests tell most of it
			}
			if api == nil {
				return errors.Join(err, errors.New("--members needs a current release of MetaQ on the server, and the right to view its groups"))
			}
			members, err := readBroadcasters(ctx, api, args[0], "")
			if err != nil {
				return err
			}
			return cli.Print(cmd, *output, members, broadcasterGrid(members))
		})
	}
	return cmd
}

func allQueues(only *cli.Queues) bool { return only.Broker == "" && only.ID < 0 }

// queueProgress is a group's progress in one queue, with the details that only MetaQ reports.
type queueProgress struct {
	admin.QueueProgress
	LagMillis *int64 `json:"lag_ms,omitempty"`
	Partition *int32 `json:"partition,omitempty"` // only of a Kafka group, like Member
	Member    string `json:"member,omitempty"`
}

func showProgress(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, output cli.Format, group string, only *cli.Queues) error {
	progress, err := c.Progress(ctx, group)
	if err == nil {
		progress, err = cli.InQueues(only, progress, func(q admin.QueueProgress) admin.Queue { return q.Queue })
	}
	if err != nil {
		return err
	}
	members, _ := readBroadcasters(ctx, api, group, "") // older releases refuse it; --members reports errors
	if len(progress)+len(members) == 0 {
		return cmp.Or(cli.ClassicDirectory(c).Require(ctx), fmt.Errorf("group %s has consumed nothing yet", group))
	}
	queues := make([]queueProgress, len(progress))
	for i, q := range progress {
		queues[i].QueueProgress = q
	}
	g := api.GroupOrNone(ctx, group)
	if api != nil {
		if err := readDetails(ctx, api, group, g.Kafka, queues); err != nil {
			cli.Done(cmd, "warning: the age of the lag is not shown: %v", err)
		}
	}
	warnOfLagCause(cmd, &g)
	if g.Caveats.Lag != "" {
		cli.Done(cmd, "note: %s", g.Caveats.Lag)
	}
	grid := progressGrid(queues, api != nil)
	if g.Kafka {
		grid = partitionGrid(queues)
	}
	if err := cli.Print(cmd, output, queues, grid); err != nil || len(members) == 0 || output != cli.FormatTable || !allQueues(only) {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return cli.Print(cmd, output, nil, broadcasterGrid(members))
}

// warnOfLagCause prints a cause of the group's lag, if the server knows one for certain.
func warnOfLagCause(cmd *cobra.Command, g *manage.Group) {
	switch held := slices.IndexFunc(g.Queues, func(q manage.Progress) bool { return q.HeldBy != "" }); {
	case g.Name == "": // the group was not read
	case !g.Config.Consume:
		cli.Done(cmd, "note: consuming is switched off for this group")
		cli.Warn(cmd, g.Caveats.Hold)
	case g.Config.Attributes[breaker.AttributeOpen] == "true":
		cli.Done(cmd, "note: the delivery to this group is held until `metaq breaker close`")
		cli.Warn(cmd, g.Caveats.Hold)
	case g.Rebalancing:
		cli.Done(cmd, "note: the group is in a rebalance, so no partition has a member")
	case held >= 0:
		cli.Done(cmd, "note: the group waits for the open Kafka transaction of %s: see `metaq txn kafka list`", g.Queues[held].HeldBy)
	}
}

// readDetails fills in the age of the lag, the messages in flight and the lost ones, with one request for each topic.
// For a Kafka group it also fills in partitions and members.
func readDetails(ctx context.Context, api *cli.UseCases, group string, kafka bool, queues []queueProgress) error {
	byTopic := map[string][]manage.Progress{}
	for i := range queues {
		q := &queues[i]
		if _, asked := byTopic[q.Topic]; !asked {
			list, err := apiclient.All[manage.Progress](ctx, api, cli.Path("groups", group, "offsets", q.Topic)+"?limit=1000", 0)
			if err != nil {
				return err
			}
			byTopic[q.Topic] = list
		}
		q.LagMillis = new(int64)
		list := byTopic[q.Topic]
		if k := slices.IndexFunc(list, func(p manage.Progress) bool { return p.Shard == q.Broker && p.Queue == q.ID }); k >= 0 {
			*q.LagMillis, q.InFlight = list[k].LagMillis, list[k].InFlight // RocketMQ's answer leaves out ordered pops
			q.Lost = list[k].Lost                                          // that answer has only the gap before the queue, with aborted offsets
			if kafka {
				q.Partition, q.Member = list[k].Partition, list[k].Client
			}
		}
	}
	return nil
}

func progressGrid(queues []queueProgress, withAge bool) cli.Grid {
	g := cli.Grid{Header: []any{"TOPIC", "BROKER", "QUEUE", "COMMITTED", "MAX", "LAG", "LOST", "IN FLIGHT", "LAST CONSUMED"}}
	if withAge {
		g.Header = append(g.Header, "AGE")
	}
	var lag, lost, inFlight, oldest int64
	for _, q := range queues {
		age := "-"
		if q.LagMillis != nil {
			age, oldest = ageText(q.Lag, *q.LagMillis), max(oldest, *q.LagMillis)
		}
		g.Add([]any{q.Topic, q.Broker, q.ID, q.Committed, q.Max, q.Lag, q.Lost, q.InFlight, cli.Moment(q.Last), age}[:len(g.Header)]...)
		lag, lost, inFlight = lag+q.Lag, lost+q.Lost, inFlight+q.InFlight
	}
	g.Add([]any{"total", "", "", "", "", lag, lost, inFlight, "", ageText(lag, oldest)}[:len(g.Header)]...)
	return g
}

// partitionGrid is the table of a Kafka group. Its columns are those of other groups, with the messages in flight unknown, and two more.
func partitionGrid(queues []queueProgress) cli.Grid {
	const inFlight = 7
	g := progressGrid(queues, true)
	g.Header = append(g.Header, "PARTITION", "MEMBER")
	for i := range g.Rows {
		partition, member := "", "" // of the row with the totals
		if i < len(queues) {
			partition, member = "-", cli.OrDash(queues[i].Member)
			if n := queues[i].Partition; n != nil {
				partition = strconv.Itoa(int(*n))
			}
		}
		g.Rows[i][inFlight] = "-"
		g.Rows[i] = append(g.Rows[i], partition, member)
	}
	return g
}

// readBroadcasters lists the broadcast members of a group, in one topic or in all. The result is nil for a server without MetaQ's use cases.
func readBroadcasters(ctx context.Context, api *cli.UseCases, group, topic string) ([]manage.Broadcaster, error) {
	if api == nil {
		return nil, nil
	}
	return apiclient.All[manage.Broadcaster](ctx, api, cli.Path("groups", group, "broadcasters")+"?limit=1000&topic="+url.QueryEscape(topic), 0)
}

func broadcasterGrid(members []manage.Broadcaster) cli.Grid {
	g := cli.Grid{Header: []any{"MEMBER", "TOPIC", "CONNECTED", "LAG", "AGE", "IN FLIGHT", "RESET PENDING"}}
	for _, m := range members {
		g.Add(m.Member, m.Topic, m.Connected, m.Lag, ageText(m.Lag, m.LagMillis), m.InFlight, m.ResetPending)
	}
	return g
}
