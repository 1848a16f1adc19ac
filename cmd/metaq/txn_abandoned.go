package main

import (
	"context"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/deferred"
)

func newTxnAbandoned() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "abandoned", Short: "List the transactions that the server has given up, and resume or dismiss them",
		Example: "  metaq txn abandoned list\n  metaq txn abandoned resume broker-a 1048576",
	})
	cmd.AddCommand(newAbandonedList(), endAbandoned("resume", "Ask the producer again", "resumed"), endAbandoned("dismiss", "Take it out of the list and the alarm", "dismissed"))
	return cmd
}

func newAbandonedList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List abandoned transactions, oldest first", Example: "  metaq txn abandoned list"}
	header := []any{"BROKER", "POSITION", "GROUP", "TOPIC", "AGE", "ID", "KEYS"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/abandoned-transactions", 0, header, func(t deferred.Abandoned) []any {
			return []any{t.Shard, t.Position, cli.OrDash(t.Group), cli.OrDash(names.ShownTopic(t.Topic)), age(t.Abandoned.UnixMilli(), time.Now()), cli.OrDash(t.ID), cli.OrDash(t.Keys)}
		})
	})
}

func endAbandoned(verb, short, outcome string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " BROKER POSITION", Short: short, Example: "  metaq txn abandoned " + verb + " broker-a 1048576"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(2), func(ctx context.Context, c cli.Call) error {
		position, err := parsePosition(c.Args[1], "txn abandoned")
		if err != nil {
			return err
		}
		return c.Change(ctx, http.MethodPost, cli.Path("transactions", c.Args[0], position, verb), nil, "transaction at "+c.Args[1]+" of "+c.Args[0]+" "+outcome)
	})
}
