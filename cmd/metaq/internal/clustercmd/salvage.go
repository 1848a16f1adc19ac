package clustercmd

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/salvage"
)

// salvageResult is the command's JSON.
type salvageResult struct {
	*salvage.Plan
	Messages []salvage.Item   `json:"messages,omitempty"` // of a dry run
	Stored   map[string]int64 `json:"stored,omitempty"`   // by shard
}

func newSalvage() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "salvage FOLDER",
		Short: "Send the messages again that only a stopped node has",
		Long: "Reads the data folder of a stopped node, and stores what the cluster lacks: the node's spool and, if a takeover has given the node up,\n" +
			"its messages and XA branches behind the fork. Messages keep their IDs. The cluster stores each once, however often the command runs, and on\n" +
			"whichever folders. The folder is not changed. Offsets and decisions on earlier half messages are only listed.",
		Example: "  metaq cluster salvage ./data --server d:10911 --dry-run\n  metaq cluster salvage ./data --server d:10911 --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	api, output, yes, dryRun := cli.SlowAPIFlags(cmd, time.Minute), cli.OutputFlag(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	limit := cmd.Flags().Int("limit", 100, "how many messages a dry run lists; 0: all")
	skipGaps := cmd.Flags().Bool("skip-gaps", false, "go on although the folder lacks entries, which no other folder can fill in afterwards")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *limit < 0 {
			return cli.Usagef("--limit is 0 or more")
		}
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
			if err := c.Do(ctx, http.MethodGet, "/takeovers", nil, new(any)); err != nil { // a wrong login is reported before the folder is read
				return err
			}
			folder, err := salvage.OpenFolder(nil, args[0])
			if err != nil {
				return err
			}
			plan, err := salvage.Prepare(ctx, c, folder)
			if err != nil {
				return err
			}
			describeSalvage(cmd, plan)
			if *dryRun {
				return listSalvage(cmd, *output, plan, *limit)
			}
			if err := plan.CheckGaps(); err != nil && !*skipGaps {
				return err
			}
			if err := cli.Confirm(cmd, *yes || plan.Empty(), "send "+cli.Counted(plan.Messages(), "message")+" again"); err != nil {
				return err
			}
			return runSalvage(ctx, cmd, *output, plan)
		})
	}
	return cmd
}

func describeSalvage(cmd *cobra.Command, plan *salvage.Plan) {
	for _, name := range plan.Superseded {
		cli.Done(cmd, "%s is left out: the shard had been recovered without this replica", name)
	}
	if plan.Spooled > 0 {
		cli.Done(cmd, "the spool: %s to salvage", cli.Counted(plan.Spooled, "message"))
	}
	for _, s := range plan.Shards {
		if s.Until.IsZero() {
			cli.Done(cmd, "%s: the folder has nothing behind the fork", s.Name)
			continue
		}
		cli.Done(cmd, "%s: %s to salvage, %d salvaged already, up to %s", s.Name, cli.Counted(s.Messages, "message"), s.Salvaged, cli.Moment(s.Until.UnixMilli()))
		if len(s.Gaps) > 0 {
			cli.Done(cmd, "  the folder lacks the entries %s", strings.Join(s.Gaps, ", "))
		}
		if len(s.Branches) > 0 {
			cli.Done(cmd, "  these XA branches are prepared again, unless the cluster knows them: %s", strings.Join(s.Branches, ", "))
		}
		if s.Imported > 0 {
			cli.Done(cmd, "  not salvaged: %s that an import had copied; its source still has them", cli.Counted(s.Imported, "message"))
		}
		if s.Undecided > 0 {
			cli.Done(cmd, "  not salvaged: %s of Kafka transactions that the folder does not end", cli.Counted(s.Undecided, "message"))
		}
		if len(s.Groups) > 0 {
			cli.Done(cmd, "  not salvaged: offsets of %s, which may get messages again", strings.Join(s.Groups, ", "))
		}
		if s.Changes > 0 {
			cli.Done(cmd, "  not salvaged: %s of topics, groups and settings; only topics that messages need are created", cli.Counted(s.Changes, "change"))
		}
		for _, d := range s.Decisions {
			cli.Done(cmd, "  not salvaged: the message at position %d was %s on %s", d.Position, d.Outcome, cli.Moment(d.Time.UnixMilli()))
		}
	}
}

func listSalvage(cmd *cobra.Command, output cli.Format, plan *salvage.Plan, limit int) error {
	items, err := plan.List(limit)
	if err != nil {
		return err
	}
	g := cli.Grid{Header: []any{"SHARD", "TOPIC", "QUEUE", "ID", "KEYS", "KIND", "STORED"}}
	for _, m := range items {
		g.Add(m.Shard, m.Topic, strconv.Itoa(int(m.Queue)), m.ID, cli.OrDash(m.Keys), m.Kind, cli.Moment(m.Stored.UnixMilli()))
	}
	if err := cli.Print(cmd, output, salvageResult{Plan: plan, Messages: items}, g); err != nil {
		return err
	}
	cli.Done(cmd, "%d of %s listed; nothing was changed", len(items), cli.Counted(plan.Messages(), "message"))
	return nil
}

func runSalvage(ctx context.Context, cmd *cobra.Command, output cli.Format, plan *salvage.Plan) error {
	result, told := salvageResult{Plan: plan, Stored: map[string]int64{}}, time.Now()
	err := plan.Run(ctx, func(shard string, stored int64) {
		result.Stored[shard] = stored
		if time.Since(told) > 5*time.Second {
			told = time.Now()
			cli.Done(cmd, "%s: %s so far", shard, cli.Counted(stored, "message"))
		}
	})
	g, total := cli.Grid{Header: []any{"SHARD", "STORED"}}, int64(0)
	for _, s := range plan.Shards {
		g.Add(s.Name, strconv.FormatInt(result.Stored[s.Name], 10))
		total += result.Stored[s.Name]
	}
	if stored, ok := result.Stored[salvage.SpoolName]; ok {
		g.Add(salvage.SpoolName, strconv.FormatInt(stored, 10))
		total += stored
	}
	if refused := result.Stored[salvage.RefusedSpoolName]; refused > 0 {
		cli.Done(cmd, "%s of the spool did not enter their topics: see `metaq cluster spools`", cli.Counted(refused, "message"))
	}
	cli.Done(cmd, "salvaged %s", cli.Counted(total, "message"))
	if err != nil {
		return err
	}
	return cli.Print(cmd, output, result, g)
}
