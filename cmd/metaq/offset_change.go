package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// change is a change of offsets that a user has asked for.
type change struct {
	of          *offsetFlags
	what        string
	reset       manage.Reset // without topic and member
	output      cli.Format
	yes, dryRun bool

	plan    []admin.Reset
	members []manage.MemberMove // of a broadcast group
	caveat  string
}

// dryRunFlag gives a command that changes offsets --dry-run.
func dryRunFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("dry-run", false, "only show what would be set, and what the group would get again or miss")
}

// createGroupFlag gives a command that changes offsets --create-group.
func createGroupFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("create-group", false, "create the group if it does not exist")
}

// inQueues limits a reset to the queues that --broker and --queue select.
func inQueues(r manage.Reset, only *cli.Queues) manage.Reset {
	r.Shard = only.Broker
	if only.ID >= 0 {
		r.Queue = &only.ID
	}
	return r
}

// carryOut previews a change and its effect on the group, asks for confirmation, and sets exactly the previewed offsets.
func carryOut(ctx context.Context, cmd *cobra.Command, c *admin.Client, api *cli.UseCases, ch change) (err error) {
	if api != nil {
		if err = ch.planOnServer(ctx, api); cli.ProblemCode(err) == "unsupported" { // a shard is led by an older release
			api = nil
		}
	}
	if api == nil {
		err = ch.planByClient(ctx, c)
	}
	switch {
	case err != nil:
		return err
	case len(ch.plan) == 0 && ch.reset.LikeGroup != "":
		return fmt.Errorf("group %s has no offset in topic %s", ch.reset.LikeGroup, ch.of.topic)
	}
	if err := cli.Print(cmd, ch.output, ch.plan, resetGrid(ch.plan)); err != nil {
		return err
	}
	if len(ch.members) > 0 && ch.output == cli.FormatTable {
		fmt.Fprintln(cmd.OutOrStdout())
		if err := cli.Print(cmd, ch.output, nil, memberMovesGrid(ch.members)); err != nil {
			return err
		}
	}
	cli.Done(cmd, "%s", ch.effect())
	cli.Warn(cmd, ch.caveat)
	if ch.dryRun {
		return nil
	}
	if err := cli.Confirm(cmd, ch.yes, ch.what); err != nil {
		return err
	}
	if api != nil {
		err = ch.applyOnServer(ctx, api)
	} else {
		err = c.ApplyReset(ctx, ch.of.whose(), ch.plan)
	}
	if err != nil {
		return err
	}
	cli.Done(cmd, "%d offsets of group %s set", len(ch.plan), ch.of.whose())
	return nil
}

func (ch *change) request(ctx context.Context, api *cli.UseCases, r manage.Reset, moves *manage.Moves) error {
	r.Topic, r.Member, r.CreateGroup = ch.of.topic, ch.of.member, ch.reset.CreateGroup
	return api.Do(ctx, http.MethodPost, cli.Path("groups", ch.of.group, "reset"), r, moves)
}

// missingGroup adds the next step to the error about a group that does not exist.
func (ch *change) missingGroup(err error) error {
	return fmt.Errorf("%w\nnothing was changed: check the name, or add --create-group to create group %s", err, ch.of.group)
}

// planByClient checks the group first, because a broker creates a missing one when its offsets are set.
func (ch *change) planByClient(ctx context.Context, c *admin.Client) (err error) {
	if !ch.reset.CreateGroup {
		if _, err := c.Group(ctx, ch.of.group); errors.Is(err, admin.ErrNotThere) {
			return ch.missingGroup(err)
		} else if err != nil {
			return err
		}
	}
	ch.plan, err = fallback.PlanReset(ctx, c, ch.of.whose(), ch.of.topic, ch.reset)
	return err
}

func (ch *change) planOnServer(ctx context.Context, api *cli.UseCases) error {
	var moves manage.Moves
	r := ch.reset
	r.DryRun = true
	err := ch.request(ctx, api, r, &moves)
	if cli.ProblemCode(err) == "group-not-found" && !r.CreateGroup && r.Member == "" {
		return ch.missingGroup(err)
	}
	ch.members, ch.caveat = moves.Members, moves.Warning
	for _, m := range moves.Queues {
		if m.From == admin.NoOffset {
			m.Repeated = m.Lag
		}
		queue := admin.Queue{Topic: ch.of.topic, Broker: m.Shard, ID: m.Queue}
		ch.plan = append(ch.plan, admin.Reset{Queue: queue, From: m.From, To: m.To, Replay: m.Repeated, Skip: m.Skipped})
	}
	slices.SortStableFunc(ch.plan, func(a, b admin.Reset) int { return cmp.Compare(a.Broker, b.Broker) })
	return err
}

func (ch *change) applyOnServer(ctx context.Context, api *cli.UseCases) error {
	for part := range slices.Chunk(ch.plan, manage.MaxResetOffsets) {
		r := manage.Reset{Shard: ch.reset.Shard}
		for _, q := range part {
			r.Offsets = append(r.Offsets, manage.QueueOffset{Shard: q.Broker, Queue: q.ID, Offset: q.To})
		}
		if err := ch.request(ctx, api, r, new(manage.Moves)); err != nil {
			return err
		}
	}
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
		why = fmt.Sprintf(": group %s has no offsets yet in %s", ch.of.whose(), cli.Counted(fresh, "queue"))
	}
	if replay > 0 {
		parts = append(parts, "replay "+cli.Counted(replay, "message"))
	}
	if skip > 0 {
		parts = append(parts, "skip "+cli.Counted(skip, "message"))
	}
	verb := "will "
	if ch.dryRun {
		verb = "would "
	}
	if parts == nil {
		return verb + "change nothing: no message is replayed or skipped"
	}
	if len(ch.members) > 1 {
		why = ", summed over " + cli.Counted(len(ch.members), "broadcast member") + why
	}
	return verb + strings.Join(parts, " and ") + why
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

func memberMovesGrid(members []manage.MemberMove) cli.Grid {
	g := cli.Grid{Header: []any{"MEMBER", "CONNECTED", "REPLAY", "SKIP"}}
	for _, m := range members {
		g.Add(m.Member, m.Connected, m.Repeated, m.Skipped)
	}
	return g
}
