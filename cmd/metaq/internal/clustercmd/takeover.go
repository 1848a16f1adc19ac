package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/takeover"
)

func newTakeover() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "takeover",
		Short: "Go on with the running survivors when the majority is gone",
		Long: "The node that is asked, and all of its region that it reaches, become a new cluster with the most complete log of each shard.\n" +
			"Whatever only the others had is missing until `metaq cluster salvage` sends it again: a statement says from when.\n" +
			"It is refused while the cluster can elect a leader. The other nodes stop for good as soon as they reach a survivor.",
		Example: "  metaq cluster takeover --server d:10911 --dry-run\n  metaq cluster takeover --server d:10911 --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	node, yes, dryRun := addFlags(cmd, 5*time.Minute), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return node.run(cmd, func(ctx context.Context, o clusterClient, before health.Status) error {
			if *dryRun || !*yes {
				statement, err := o.Takeover(ctx, "", true)
				if err != nil {
					return err
				}
				cli.DoneLines(cmd, statement)
				if *dryRun {
					return nil
				}
			}
			if err := cli.Confirm(cmd, *yes, "give up all other nodes for good"); err != nil {
				return err
			}
			statement, err := o.Takeover(ctx, "", false)
			if err != nil {
				return err
			}
			cli.DoneLines(cmd, statement)
			return awaitTakeover(ctx, cmd, o, before)
		})
	}
	return cmd
}

// awaitTakeover returns when the new cluster serves. Its nodes close their ports for a moment before.
func awaitTakeover(ctx context.Context, cmd *cobra.Command, o clusterClient, before health.Status) error {
	state := "the nodes close their replicas"
	for period.Sleep(ctx, 200*time.Millisecond) {
		s, err := o.Status(ctx)
		if err != nil {
			continue
		}
		state = s.Summary
		if n := len(s.Takeovers); n > len(before.Takeovers) && s.Takeovers[n-1].Complete && !slices.ContainsFunc(s.Shards, awaitsLeader(s.Takeovers[n-1].Forks)) {
			cli.DoneLines(cmd, s.Takeovers[n-1].String())
			cli.Done(cmd, "%s", s.Summary)
			return nil
		}
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the takeover has begun and goes on: %s. See `metaq cluster status`", state)
	}
	return fmt.Errorf("the takeover has begun and goes on, but the time is up: %s. See `metaq cluster status`", state)
}

// awaitsLeader reports whether a shard that a survivor had has no leader yet.
func awaitsLeader(forks []takeover.Fork) func(health.ShardStatus) bool {
	return func(s health.ShardStatus) bool {
		return s.Leader == "" && slices.ContainsFunc(forks, func(f takeover.Fork) bool { return f.Shard == s.Name })
	}
}
