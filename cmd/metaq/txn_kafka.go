package main

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
)

func newTxnKafka() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "kafka", Short: "List the open transactions of Kafka's producers, and abort them",
		Example: "  metaq txn kafka list\n  metaq txn kafka abort payments-1 --yes",
	})
	cmd.AddCommand(newTxnKafkaList(), newTxnKafkaAbort())
	return cmd
}

func newTxnKafkaList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List open Kafka transactions, oldest first", Example: "  metaq txn kafka list"}
	header := []any{"STATE", "AGE", "TIMEOUT", "USER", "MESSAGES", "TOPICS", "TRANSACTIONAL ID"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/kafka-transactions", 0, header, func(t kafkatxn.Transaction) []any {
			topics := names.ShownInText(strings.Join(t.Topics, ","))
			return []any{t.State, age(t.Began.UnixMilli(), time.Now()), t.Deadline.Sub(t.Began), cli.OrDash(t.User), t.Messages, cli.OrDash(topics), t.ID}
		})
	})
}

func newTxnKafkaAbort() *cobra.Command {
	cmd := &cobra.Command{
		Use: "abort TRANSACTIONAL_ID", Short: "Abort the open transaction of a Kafka producer",
		Long: "Aborts the open transaction of a Kafka producer, so that the consumers of its queues go on.\n" +
			"Its messages are never delivered. A Flink job whose checkpoint has this transaction does not send them again.",
		Example: "  metaq txn kafka abort payments-1 --yes",
	}
	yes := cli.YesFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if err := cli.Confirm(cmd, *yes, "abort the transaction of "+c.Args[0]); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodPost, "/kafka-transactions/abort", kafkatxn.Ref{ID: c.Args[0]}, "transaction of "+c.Args[0]+" aborted")
	})
}
