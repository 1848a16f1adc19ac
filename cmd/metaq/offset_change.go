package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// change is a change of offsets that a user has asked for.
type change struct {
	group, what string
	plan        []admin.Reset
	output      cli.Format
	yes, dryRun bool
}

// dryRunFlag gives a command that changes offsets --dry-run.
func dryRunFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("dry-run", false, "only show what would be set, and what the group would get again or miss")
}

// carryOut shows a change, says what it means for the group, asks, and does it.
func carryOut(ctx context.Context, cmd *cobra.Command, c *admin.Client, ch change) error {
	if err := cli.Print(cmd, ch.output, ch.plan, resetGrid(ch.plan)); err != nil {
		return err
	}
	cli.Done(cmd, "%s", ch.effect())
	if ch.dryRun {
		return nil
	}
	if err := cli.Confirm(cmd, ch.yes, ch.what); err != nil {
		return err
	}
	if err := c.ApplyReset(ctx, ch.group, ch.plan); err != nil {
		return err
	}
	cli.Done(cmd, "%d offsets of group %s set", len(ch.plan), ch.group)
	return nil
}

// effect says what a change means for the group.
func (ch *change) effect() string {
	var read, replay, skip, fresh int64
	for _, r := range ch.plan {
		skip += r.Skip
		if r.From == admin.NoOffset {
			read += r.Replay
			fresh++
		} else {
			replay += r.Replay
		}
	}
	var parts []string
	why := ""
	if fresh > 0 {
		parts = append(parts, "read "+cli.Counted(read, "message"))
		why = fmt.Sprintf(": group %s has no offsets yet in %s", ch.group, cli.Counted(fresh, "queue"))
	}
	if replay > 0 {
		parts = append(parts, "replay "+cli.Counted(replay, "message"))
	}
	if skip > 0 {
		parts = append(parts, "skip "+cli.Counted(skip, "message"))
	}
	if parts == nil {
		return "would change nothing: no message is replayed or skipped"
	}
	return "would " + strings.Join(parts, " and ") + why
}

func resetGrid(plan []admin.Reset) cli.Grid {
	g := cli.Grid{Header: []any{"BROKER", "QUEUE", "FROM", "TO", "CHANGE", "REPLAY", "SKIP"}}
	for _, r := range plan {
		by := "-"
		if r.From != admin.NoOffset {
			by = fmt.Sprintf("%+d", r.To-r.From)
		}
		g.Add(r.Broker, r.ID, offsetText(r.From), r.To, by, r.Replay, r.Skip)
	}
	return g
}
