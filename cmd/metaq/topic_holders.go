package main

import (
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newTopicHolders() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "holders [TOPIC]",
		Short: "List for whom retention leaves messages, large holders first",
		Long: "A message stays while a group, a queue or a binding waits for it, while it is a new dead letter, and within its topic's own retention.\n" +
			"A group without members or commits stops holding after group-absence-time.",
		Example: "  metaq topic holders\n  metaq topic holders orders",
	}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		header := []any{"TOPIC", "HOLDER", "NAME", "MESSAGES", "SIZE", "ABSENT"}
		return cli.PrintList(ctx, c, "/holders?topic="+url.QueryEscape(strings.Join(c.Args, "")), 0, header, func(h manage.Holder) []any {
			absent := "-"
			if h.AbsentMillis > 0 {
				absent = (time.Duration(h.AbsentMillis) * time.Millisecond).Round(time.Second).String()
			}
			if h.Lapsed {
				absent += ", holds no more"
			}
			return []any{h.Topic, h.Kind, cli.OrDash(h.Name), h.Messages, cli.Size(h.Bytes), absent}
		})
	})
}
