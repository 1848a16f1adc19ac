package importcmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/importer"
)

func newCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check",
		Short:   "Report what would move, and what cannot",
		Long:    "Reads both sides and changes nothing. The exit code is 1 if something keeps the import from working.",
		Example: "  metaq import rocketmq check --from old-ns:9876\n  metaq import rocketmq check --from old-ns:9876 --from-access-key root --from-secret-file secret",
		Args:    cli.Args(cobra.NoArgs),
	}
	f, output := addFlags(cmd), cli.OutputFlag(cmd)
	f.addCopyFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return f.run(cmd, func(ctx context.Context, im *importer.Importer) error {
			plan, err := im.Check(ctx)
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"BROKER", "VERSION", "TOPICS", "GROUPS", "USERS", "MESSAGES", "LOG", "SHARD"}}
			for _, b := range plan.Brokers {
				shard := string(b.Phase)
				if b.NewShard {
					shard = "to be added"
				} else if shard == "" {
					shard = "to be taken over"
				}
				g.Add(b.Shard, cli.OrDash(b.Version), b.Topics, b.Groups, b.Users, b.Messages, importer.Size(b.Bytes), shard)
			}
			if err := cli.Print(cmd, *output, plan, g); err != nil {
				return err
			}
			printRemarks(cmd, plan.Notes)
			cli.Done(cmd, "a replica of all takes up to %s; the copy takes about %v", importer.Size(plan.Bytes), time.Duration(plan.Seconds)*time.Second)
			return plan.Err()
		})
	}
	return cmd
}

func printRemarks(cmd *cobra.Command, remarks []string) {
	for _, remark := range remarks {
		cli.Done(cmd, "note: %s", remark)
	}
}

func newFollow() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "follow",
		Short: "Copy topics, groups, users, messages and offsets, and keep up",
		Long: "Copies all brokers into shards that clients do not see yet, and changes nothing on RocketMQ.\n" +
			"It runs until it is stopped or all brokers are switched, and goes on where it was when it is started again.",
		Example: "  metaq import rocketmq follow --from old-ns:9876\n  metaq import rocketmq follow --from old-ns:9876 --until-caught-up --rate 200MiB",
		Args:    cli.Args(cobra.NoArgs),
	}
	f := addFlags(cmd)
	f.addCopyFlags(cmd)
	once := cmd.Flags().Bool("until-caught-up", false, "end when the copy has caught up")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return f.run(cmd, func(ctx context.Context, im *importer.Importer) error {
			plan, err := im.Check(ctx)
			if err != nil {
				return err
			}
			printRemarks(cmd, plan.Notes)
			if plan.Err() != nil {
				return plan.Err()
			}
			switch err := im.Follow(ctx, plan, *once); {
			case ctx.Err() != nil && *once:
				return errors.New("stopped before the copy had caught up: run the command again")
			case ctx.Err() != nil:
				im.Say("stopped: run the command again to go on")
			case err != nil:
				return err
			case *once:
				im.Say("the copy has caught up: `metaq import rocketmq switch` moves the clients of a broker")
			default:
				im.Say("no broker is left to follow")
			}
			return nil
		})
	}
	return cmd
}

func newVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Compare both sides, message by message",
		Long: "Reads every message of RocketMQ again, and compares it with its copy; also topics, groups and offsets. After the switch it looks for\n" +
			"late arrivals, delayed messages and open transactions too. The exit code is 1 if there is a difference.",
		Example: "  metaq import rocketmq verify\n  metaq import rocketmq verify --broker broker-a --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	f, output, only := addFlags(cmd), cli.OutputFlag(cmd), brokerFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var report *importer.Report
		err := f.run(cmd, func(ctx context.Context, im *importer.Importer) error {
			imports, err := importer.Select(ctx, im.Target, *only)
			if err == nil {
				report, err = im.Verify(ctx, imports)
			}
			return err
		})
		if err != nil {
			return err
		}
		return printReport(cmd, *output, report)
	}
	return cmd
}

func printReport(cmd *cobra.Command, output cli.Format, report *importer.Report) error {
	g := cli.Grid{Header: []any{"BROKER", "TOPIC", "QUEUE", "COMPARED", "BEHIND", "DIFFERENCES"}}
	var compared, behind int64
	for _, q := range report.Queues {
		g.Add(q.Shard, q.Topic, q.Queue, q.Compared, q.Behind, q.Differences)
		compared, behind = compared+q.Compared, behind+q.Behind
	}
	if err := cli.Print(cmd, output, report, g); err != nil {
		return err
	}
	for _, d := range report.Differences {
		cli.Done(cmd, "%s", d)
	}
	if n := int64(len(report.Differences)) + report.Omitted; n > 0 {
		return errors.New("found " + cli.Counted(n, "difference"))
	}
	cli.Done(cmd, "no difference in %s; %s still to be copied", cli.Counted(compared, "message"), number(behind))
	return nil
}
