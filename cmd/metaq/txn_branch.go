package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

func newTxnBranch() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "branch", Short: "List XA branches, and decide them in place of their transaction manager",
		Example: "  metaq txn branch list\n  metaq txn branch rollback 131077:0a1b:2c --yes",
	})
	const heuristic = "Its manager is told of a heuristic decision. Do the same as the transaction's other branches have done."
	list := &cobra.Command{Use: "list", Short: "List XA branches, oldest first", Example: "  metaq txn branch list"}
	cmd.AddCommand(
		cli.SetupAPICommand(list, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
			return cli.PrintList(ctx, c, "/branches", 0, []any{"SHARD", "STATE", "AGE", "USER", "SENDS", "ACKS", "TOPICS", "XID"}, func(b branches.Branch) []any {
				return []any{b.Shard, b.State, age(b.Prepared.UnixMilli(), time.Now()), cli.OrDash(b.User), b.Sends, b.Acks, cli.OrDash(strings.Join(b.Topics, ",")), b.XID}
			})
		}),
		endBranch("commit", "Commit a prepared XA branch", heuristic, "committed"),
		endBranch("rollback", "Roll a prepared XA branch back", heuristic, "rolled back"),
		endBranch("forget", "Forget an XA branch that an operator has decided", "Its manager will not learn of the decision.", "forgotten"))
	return cmd
}

func endBranch(verb, short, effect, outcome string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " XID", Short: short, Long: short + ".\n" + effect, Example: "  metaq txn branch " + verb + " 131077:0a1b:2c --yes"}
	shard, yes := brokerFlag(cmd), cli.YesFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) (err error) {
		xid, on := c.Args[0], *shard
		if on == "" {
			if on, err = shardOfBranch(ctx, c.Client, xid); err != nil {
				return err
			}
		}
		if err := cli.Confirm(cmd, *yes, verb+" the branch "+xid); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodPost, cli.Path("branches", on, xid, verb), nil, fmt.Sprintf("branch %s of %s %s", xid, on, outcome))
	})
}

func shardOfBranch(ctx context.Context, api *apiclient.Client, xid string) (string, error) {
	all, err := apiclient.All[branches.Branch](ctx, api, "/branches", 0)
	switch all = slices.DeleteFunc(all, func(b branches.Branch) bool { return b.XID != xid }); {
	case err != nil:
		return "", err
	case len(all) == 0:
		return "", fmt.Errorf("there is no branch %.300s: see `metaq txn branch list`", xid)
	case len(all) > 1:
		return "", cli.Usagef("several shards have a branch %s: name one with --broker", xid)
	}
	return all[0].Shard, nil
}
