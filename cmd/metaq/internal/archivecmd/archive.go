package archivecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

// New returns the command `metaq archive`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "archive", Short: "Show, verify and read the archive of topics that are kept longer than the log",
		Long:    "The setting archive names its bucket or folder, and a topic uses it if its retention.time exceeds retention-time.\nWithout an archive the disks keep such topics.",
		Example: "  metaq archive status\n  metaq archive verify",
	})
	cmd.AddCommand(newStatus(), newTopics(), newVerify(), newGiveUp(), newClaim(), newDisown(), newRecover(), newRead())
	return cmd
}

func newStatus() *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show what the logs and the archive hold, and what waits for upload", Example: "  metaq archive status\n  metaq archive status --owners"}
	owners := cmd.Flags().Bool("owners", false, "list the owners of topics in place of the shards")
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		var s archival.ArchiveStatus
		if err := c.Do(ctx, http.MethodGet, "/archive", nil, &s); err != nil {
			return err
		}
		g := cli.Grid{Header: []any{"SHARD", "LOG", "ON DISK", "ARCHIVE", "OBJECTS", "EXPIRED", "WAITING", "PROBLEM"}}
		for _, one := range s.Shards {
			waiting := time.Duration(one.WaitingSeconds) * time.Second
			g.Add(one.Shard, cli.Size(one.LogBytes), cli.Size(one.DiskBytes), cli.Size(one.ArchiveBytes), one.Objects, one.Expired, waiting, cli.OrDash(one.Problem))
		}
		if *owners {
			g = cli.Grid{Header: []any{"OWNER", "TOPICS", "ON DISK", "ARCHIVE"}}
			for _, o := range s.Owners {
				g.Add(cli.OrDash(o.Owner), o.Topics, cli.Size(o.DiskBytes), cli.Size(o.ArchiveBytes))
			}
		}
		if err := cli.Print(cmd, c.Format, s, g); err != nil || c.Format == cli.FormatJSON {
			return cmp.Or(err, incomplete(s.Missing))
		}
		cli.Done(cmd, "archive: %s", cmp.Or(s.Address, "none; set one with `metaq cluster config archive=ADDRESS`"))
		if slices.ContainsFunc(s.Shards, func(s archival.ShardArchive) bool { return s.Holds }) {
			cli.Done(cmd, "old segments stay until the archive has their messages; if a disk fills up first, see `metaq archive give-up`")
		}
		return incomplete(s.Missing)
	})
}

func incomplete(missing []string) error {
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("no answer from %s: see `metaq cluster status`", strings.Join(missing, ", "))
}

func newTopics() *cobra.Command {
	cmd := &cobra.Command{Use: "topics", Short: "List what topics take on the disk and in the archive, large ones first", Example: "  metaq archive topics"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		header := []any{"TOPIC", "OWNER", "RETENTION", "ON DISK", "ARCHIVE", "OBJECTS", "INHERITED", "OLDEST"}
		return cli.PrintList(ctx, c, "/archive/topics", 0, header, func(t archival.TopicSpace) []any {
			oldest := cli.Moment(t.Oldest.UnixMilli())
			return []any{t.Topic, cli.OrDash(t.Owner), cli.OrDash(t.Retention), cli.Size(t.DiskBytes), cli.Size(t.ArchiveBytes), t.Objects, t.Inherited, oldest}
		})
	})
}

func newGiveUp() *cobra.Command {
	cmd := &cobra.Command{
		Use: "give-up", Short: "Delete old messages that the archive still lacks, to make room on the disks",
		Long: "Delete the segments that retention wants to delete now, although the archive lacks their messages. These messages are lost.\n" +
			"What the archive has stays, and later messages are archived as before.",
		Example: "  metaq archive give-up --dry-run\n  metaq archive give-up --yes",
	}
	yes, dryRun := cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		var lost archival.GivenUp
		if err := c.Do(ctx, http.MethodPost, "/archive/give-up", archival.GiveUpRequest{DryRun: true}, &lost); err != nil {
			return err
		}
		outcome := "would be lost"
		if len(lost.Messages) == 0 {
			cli.Done(cmd, "no segment stays for the archive, so nothing was deleted")
		} else if !*dryRun {
			if err := cli.Confirm(cmd, *yes, "delete "+describe(lost)); err != nil {
				return err
			}
			lost, outcome = archival.GivenUp{}, "lost"
			if err := c.Do(ctx, http.MethodPost, "/archive/give-up", archival.GiveUpRequest{}, &lost); err != nil {
				return err
			}
		}
		if len(lost.Messages) > 0 {
			cli.Done(cmd, "%s: %s", outcome, describe(lost))
		}
		return incomplete(lost.Missing)
	})
}

func describe(lost archival.GivenUp) string {
	var parts []string
	for _, topic := range slices.Sorted(maps.Keys(lost.Messages)) {
		parts = append(parts, cli.Counted(lost.Messages[topic], "message")+" of "+names.ShownTopic(topic))
	}
	return strings.Join(parts, ", ")
}
