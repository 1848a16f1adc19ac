package backupcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/archive"
	"github.com/metaqio/metaq/internal/tools/restore"
)

func newRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore", Short: "Make a data folder with all shards, as they were at a backup or at a time",
		Long: "The folder has to be empty or new. It starts as one server, which can grow to a cluster again.\n" +
			"The original may still run, so the copy holds its imports and marks its alarms until it is released.\n" +
			"An interrupted restore goes on when the command is repeated.",
		Example: "  metaq backup restore --from /backup/metaq --data ./restored\n  metaq backup restore --from /backup/metaq --data ./restored --at 2026-11-30T11:59:50",
	}
	in, flags := locationFlag(cmd, "from", "restoring"), cmd.Flags()
	folder, id := flags.String("data", "", "the new data `FOLDER`"), flags.String("backup", "", "the `ID` of a backup, if not the newest")
	when := flags.String("at", "", "restore up to this `TIME`, like 2026-11-30T12:00, and not to the backup's end")
	release := flags.Bool("release", false, "the copy replaces the original, so hold nothing back")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var at time.Time
		if *when != "" {
			ms, err := cli.ParseMoment(*when, time.Now())
			at = time.UnixMilli(ms)
			if err != nil {
				return err
			}
		}
		if *folder == "" {
			return cli.Usagef("--data: name the folder to make")
		}
		return in(func(ctx context.Context, a *archive.Archive, line *cli.StatusLine) error {
			plan, err := a.Plan(ctx, *id, at)
			if err != nil {
				return err
			}
			result, err := restore.Run(ctx, plan, restore.Options{Folder: *folder, Release: *release, Step: func(text string) { line.Set("%s", text) }})
			line.Clear()
			if err == nil {
				report(cmd, plan, result, *folder)
			}
			return err
		})
	}
	return cmd
}

// report says what was restored, and how to start it.
func report(cmd *cobra.Command, plan *archive.Plan, result *restore.Result, folder string) {
	shards := result.Shards
	cli.Done(cmd, "restored %s as of %s, from backup %s", cli.Counted(len(shards), "shard"), moment(plan.At), plan.ID())
	for _, id := range plan.Damaged {
		cli.Done(cmd, "backup %s has that time too, but is damaged", id)
	}
	for _, s := range shards {
		if s.Until.IsZero() {
			cli.Done(cmd, "no backup has shard %s, so it is empty", s.Name)
		} else if !s.Until.Equal(plan.At) {
			cli.Done(cmd, "shard %s was removed or lost before this backup, and is restored as of %s", s.Name, moment(s.Until))
		}
	}
	start, usual := "metaq server --data "+folder, daemon.Defaults()
	if len(shards) > 1 {
		start += " --join 127.0.0.1:10911 --set join-nodes=1"
	}
	if plan.Cluster != usual.Cluster {
		start += " --set cluster=" + plan.Cluster
	}
	if shards[0].Name != usual.Shard {
		start += " --set shard=" + shards[0].Name
	}
	if ring := plan.Shards[0].RingBytes; ring > usual.RingBytes {
		start += " --set ring-bytes=" + units.FormatSize(ring)
	}
	cli.Done(cmd, "start it with your settings, and at least: %s", start)
	if len(shards) > 1 {
		cli.Done(cmd, "the node keeps the address in --join: name one that other nodes can reach if it is to grow")
	}
	cli.Done(cmd, "retention applies to restored messages too: raise retention-time before you start an old backup")
	for _, line := range result.DescribeBlocked() {
		cli.Done(cmd, "%s", line)
	}
}
