package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/archive"
)

func newList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the backups in a place, and the times that each can restore", Example: "  metaq backup list --from /backup/metaq"}
	format, in := cli.OutputFlag(cmd), locationFlag(cmd, "from", "reading")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return in(func(ctx context.Context, a *archive.Archive, _ *cli.StatusLine) error {
			ids, err := a.IDs(ctx)
			if err != nil {
				return err
			}
			list, g := []summary{}, cli.Grid{Header: []any{"BACKUP", "RESTORES FROM", "TO", "SHARDS", "SIZE", "STORED", "PROBLEM"}}
			for _, id := range ids {
				m, err := a.Read(ctx, id)
				if errors.Is(err, archive.ErrDamaged) {
					list = append(list, summary{ID: id, Problem: err.Error()})
					g.Add(id, "-", "-", "-", "-", "-", err.Error())
					continue
				} else if err != nil {
					return err
				}
				s, since := summarize(m), any("the beginning")
				list = append(list, s)
				if !s.Since.IsZero() {
					since = moment(s.Since)
				}
				g.Add(id, since, moment(s.Time), s.Shards, cli.Size(s.Bytes), cli.Size(s.StoredBytes), "-")
			}
			if m := a.Unfinished(ctx); m != nil && (len(ids) == 0 || m.ID() > ids[len(ids)-1]) {
				cli.Done(cmd, "a backup of %s is unfinished: it still runs, or `metaq backup create` goes on with it", moment(m.Time))
			}
			return cli.Print(cmd, *format, list, g)
		})
	}
	return cmd
}

func newVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify", Short: "Read backups and check every byte",
		Example: "  metaq backup verify --from /backup/metaq\n  metaq backup verify --from /backup/metaq --backup 20261130T020000.000Z",
	}
	format, in := cli.OutputFlag(cmd), locationFlag(cmd, "from", "verifying")
	ids := cmd.Flags().StringArray("backup", nil, "check only the backup with this `ID`; may be repeated")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return in(func(ctx context.Context, a *archive.Archive, line *cli.StatusLine) error {
			verdicts, err := a.Verify(ctx, *ids...)
			line.Clear()
			if err != nil {
				return err
			}
			damaged, g := 0, cli.Grid{Header: []any{"BACKUP", "RESULT"}}
			for _, v := range verdicts {
				damaged += min(len(v.Problems), 1)
				if len(v.Problems) == 0 {
					g.Add(v.ID, "whole")
				}
				for _, problem := range v.Problems {
					g.Add(v.ID, problem)
				}
			}
			if err := cli.Print(cmd, *format, verdicts, g); err != nil || damaged == 0 {
				return err
			}
			return fmt.Errorf("%d of %s are damaged: %s", damaged, cli.Counted(len(verdicts), "backup"), adviseOnDamage(verdicts))
		})
	}
	return cmd
}

// adviseOnDamage names the newest whole backup, and the next step.
func adviseOnDamage(verdicts []archive.Verdict) string {
	const repair = "delete the files named above and run `metaq backup create`, which copies again what the server still has"
	verdicts = slices.SortedFunc(slices.Values(verdicts), func(a, b archive.Verdict) int { return strings.Compare(b.ID, a.ID) })
	switch i := slices.IndexFunc(verdicts, func(v archive.Verdict) bool { return len(v.Problems) == 0 }); {
	case i < 0:
		return repair
	case i > 0:
		return repair + ". The newest whole backup is " + verdicts[i].ID
	}
	return "the newest one, " + verdicts[0].ID + ", is whole, and a restore prefers whole ones. To drop a damaged backup, delete its file backups/ID.json"
}
