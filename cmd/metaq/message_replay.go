package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/feed"
)

// replayRate is the default of --rate for --from-parquet: the topic's consumers are rarely sized for a day's messages at once.
const replayRate = 1000

// checkReplay checks the flags that concern --from-parquet, and sets their defaults.
func (f *sendFlags) checkReplay(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	if f.parquet == "" {
		if changed("skip") {
			return cli.Usagef("--skip needs --from-parquet")
		}
		return nil
	}
	for _, name := range []string{"body", "file", "lines", "tag", "key", "order-key", "property", "delay", "count"} {
		if changed(name) {
			return cli.Usagef("--from-parquet and --%s exclude each other: each row is sent once, as it is", name)
		}
	}
	f.quiet = true
	if !changed("rate") {
		f.rate = replayRate
	}
	return nil
}

func (f *sendFlags) replay(ctx context.Context, cmd *cobra.Command, c *admin.Client) (err error) {
	r := &feed.Replay{Client: c, Skip: f.skip, Warn: func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", cli.Escape(text)) }}
	if r.Destination, err = f.writeQueues(ctx, c, true); err != nil {
		return err
	}
	source, err := r.Open(ctx, f.parquet)
	if err != nil {
		return fmt.Errorf("--from-parquet: %w", err)
	}
	return f.send(ctx, cmd, c, source, r.Queues, "")
}
