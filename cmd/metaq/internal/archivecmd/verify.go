package archivecmd

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

func newVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify [TOPIC]", Short: "Have the server read every object, and name those that are missing or damaged",
		Example: "  metaq archive verify\n  metaq archive verify orders", ValidArgsFunction: cli.Lister(cli.ListTopics).Complete,
	}
	api, format := cli.SlowAPIFlags(cmd, time.Minute), cli.OutputFlag(cmd)
	cmd.Args = cli.Args(cobra.MaximumNArgs(1))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
			sum, err := verify(ctx, cmd, c, strings.Join(args, ""))
			if err != nil {
				return err
			}
			return report(cmd, *format, sum)
		})
	}
	return cmd
}

func verify(ctx context.Context, cmd *cobra.Command, c *apiclient.Client, topic string) (sum archival.VerifyStep, _ error) {
	topics, err := apiclient.All[archival.TopicSpace](ctx, c, "/archive/topics", 0)
	if err != nil {
		return sum, err
	}
	total := int64(0)
	for _, t := range slices.DeleteFunc(topics, func(t archival.TopicSpace) bool { return topic != "" && t.Topic != topic }) {
		total += t.ArchiveBytes
	}
	progress := newProgress(cmd, "verifying")
	defer progress.Clear()
	sum.Broken = []archiving.Broken{}
	for r := (archival.VerifyRequest{Topic: topic}); ; {
		var step archival.VerifyStep
		if err := c.Do(ctx, http.MethodPost, "/archive/verify", r, &step); err != nil {
			return sum, fmt.Errorf("after %s: %w", cli.Counted(sum.Objects, "object"), err)
		}
		sum.Objects, sum.Messages, sum.Bytes, sum.Broken = sum.Objects+step.Objects, sum.Messages+step.Messages, sum.Bytes+step.Bytes, append(sum.Broken, step.Broken...)
		r.Cursor, total = step.Next, max(total, sum.Bytes, 1)
		if step.Next == "" {
			return sum, nil
		}
		progress.show(sum.Bytes, total)
	}
}

func report(cmd *cobra.Command, format cli.Format, sum archival.VerifyStep) error {
	if sum.Objects == 0 && format != cli.FormatJSON {
		cli.PrintStatement(cmd, "there are no objects to verify; `metaq archive topics` lists the archived topics")
		return nil
	}
	if len(sum.Broken) == 0 && format != cli.FormatJSON {
		cli.PrintStatement(cmd, fmt.Sprintf("%s with %s (%s): all whole", cli.Counted(sum.Objects, "object"), cli.Counted(sum.Messages, "message"), cli.Size(sum.Bytes)))
		return nil
	}
	g := cli.Grid{Header: []any{"OBJECT", "TOPIC", "SHARD", "FROM", "TO", "PROBLEM"}}
	for _, b := range sum.Broken {
		g.Add(b.Object, b.Topic, b.Shard, cli.Moment(b.Oldest.UnixMilli()), cli.Moment(b.Newest.UnixMilli()), b.Problem)
	}
	if err := cli.Print(cmd, format, sum, g); err != nil || len(sum.Broken) == 0 {
		return err
	}
	return fmt.Errorf("%d of %s are missing or damaged, and consumers stop there: put them back, or reset the groups to the offsets behind them, which --output json lists",
		len(sum.Broken), cli.Counted(sum.Objects, "object"))
}
