package backupcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/archive"
)

func newCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create", Short: "Copy all shards to a folder or a bucket, while they serve",
		Long: "Copies what the place lacks, so a later backup takes only what is new, and an interrupted one goes on where it has stopped.\n" +
			"The backup has all that was acknowledged before the command began. It needs an administrator.",
		Example: "  metaq backup create --to /backup/metaq\n  metaq backup create --to https://s3.eu-west-1.amazonaws.com/backups/metaq --keep 30d",
	}
	api, format, in := cli.SlowAPIFlags(cmd, time.Minute), cli.OutputFlag(cmd), locationFlag(cmd, "to", "copying")
	var rate int64
	var keep time.Duration
	cli.SizeVar(cmd.Flags(), &rate, "rate", 32<<20, "read at most so many bytes a second from all shards together; 0: no limit")
	cli.DurationVar(cmd.Flags(), &keep, "keep", 0, "afterwards delete the backups that are older; 0: keep all")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if rate < 0 || keep < 0 {
			return cli.Usagef("--rate and --keep cannot be negative")
		}
		return in(func(_ context.Context, a *archive.Archive, line *cli.StatusLine) error {
			return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
				timeout := c.Timeout
				c.Timeout, c.DialTimeout = 0, timeout/2 // a base may take long
				made, err := a.Create(ctx, archive.NewServer(c, rate, timeout))
				line.Clear()
				if err != nil {
					return explain(ctx, err, made)
				}
				return finish(ctx, cmd, *format, a, made, keep)
			})
		})
	}
	return cmd
}

func explain(ctx context.Context, err error, made archive.Created) error {
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if made.Copied == 0 {
		return err
	}
	return fmt.Errorf("%w\nearlier backups are unchanged, and the same command goes on behind the %s that it has copied", err, cli.Size(made.Copied))
}

// finish deletes old backups, and prints the result.
func finish(ctx context.Context, cmd *cobra.Command, format cli.Format, a *archive.Archive, made archive.Created, keep time.Duration) (err error) {
	result := struct {
		summary
		CopiedBytes   int64 `json:"copied_bytes"`
		UploadedBytes int64 `json:"uploaded_bytes"`
		Deleted       int   `json:"deleted"`
	}{summary: summarize(made.Manifest), CopiedBytes: made.Copied, UploadedBytes: made.Uploaded}
	if keep > 0 {
		if result.Deleted, err = a.Prune(ctx, made.Time.Add(-keep)); err != nil {
			return fmt.Errorf("backup %s is complete, but old ones are not deleted: %w", made.ID(), err)
		}
	}
	g := cli.Grid{Header: []any{"BACKUP", "SHARDS", "SIZE", "COPIED", "UPLOADED", "OLD ONES DELETED"}}
	g.Add(result.ID, result.Shards, cli.Size(result.Bytes), cli.Size(made.Copied), cli.Size(made.Uploaded), result.Deleted)
	return cli.Print(cmd, format, result, g)
}
