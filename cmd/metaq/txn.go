package main

import (
	"context"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTxn() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "txn",
		Short:   "List, show, commit and roll back open transactions, XA branches and Kafka transactions",
		Example: "  metaq txn list\n  metaq txn show 1048576\n  metaq txn commit 1048576 --yes",
	})
	cmd.AddCommand(newTxnList(), newTxnShow(), newTxnCommit(), newTxnRollback(), newTxnResume(), newTxnAbandoned(), newTxnBranch(), newTxnKafka())
	return cmd
}

// brokerFlag names the broker that has a transaction or a delayed message.
func brokerFlag(cmd *cobra.Command) *string {
	return cmd.Flags().StringP("broker", "b", "", "`NAME` of the broker that has it, where there are several")
}

// parsePosition parses the log position that identifies an item in the output of `metaq <of> list`.
func parsePosition(text, of string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, cli.Usagef("position %q: it is a number that `metaq %s list` shows", text, of)
	}
	return n, nil
}

// endTxn makes a command that decides a transaction.
func endTxn(use, short, outcome string, commit bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:   use + " POSITION",
		Short: short,
		Long: short + ", in place of its producer.\n" +
			"The first decision counts: what the producer says later is refused.",
		Example: "  metaq txn " + use + " 1048576 --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, broker, yes := cli.AdminFlags(cmd), brokerFlag(cmd), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		position, err := parsePosition(args[0], "txn")
		if err != nil {
			return err
		}
		if err := cli.Confirm(cmd, *yes, use+" the transaction at "+args[0]); err != nil {
			return err
		}
		return server.RunOn(cmd, *broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			shard, err := decide(ctx, c, api, *broker, position, commit)
			if err != nil {
				return err
			}
			cli.Done(cmd, "transaction at %d of %s %s", position, shard, outcome)
			return nil
		})
	}
	return cmd
}

// decide commits a transaction or rolls it back, and returns the name of its broker.
func decide(ctx context.Context, c *admin.Client, api *cli.UseCases, broker string, position int64, commit bool) (string, error) {
	if api != nil {
		verb := "rollback"
		if commit {
			verb = "commit"
		}
		shard, err := api.Shard("transaction")
		if err == nil {
			err = api.Do(ctx, http.MethodPost, cli.Path("transactions", shard, position, verb), nil, nil)
		}
		return shard, err
	}
	t, err := c.Transaction(ctx, broker, position)
	if err == nil {
		err = c.EndTransaction(ctx, t, commit)
	}
	return t.Broker, err
}
