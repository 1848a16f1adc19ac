package clustercmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/server"
)

func newRecover() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover [DIR]",
		Short: "Go on with one replica when the majority is gone for good",
		Long: "With --shard, one shard of a running cluster goes on from its most complete replica, while the others serve.\n" +
			"With DIR, the node with that data folder becomes the only member of a new cluster, with all the shards that it has. Stop all nodes first,\n" +
			"and compare the survivors with --dry-run. Either way, whatever only the others had is lost: a statement says what that may be.",
		Example: "  metaq cluster recover --shard broker-c --dry-run\n  metaq cluster recover ./data --dry-run\n  metaq cluster recover ./data --yes",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}
	node, yes, dryRun := addOperatorFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	cmd.Flags().StringVar(&node.shard, "shard", "", "`NAME` of the one shard to recover, in a running cluster")
	from := cmd.Flags().String("from", "", "with --shard, the `NODE` whose log is kept, if not the most complete one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case (len(args) == 0) == (node.shard == ""):
			return cli.Usagef("name either a data folder, to recover a stopped cluster, or --shard, to recover one shard of a running one")
		case node.shard == "" && *from != "":
			return cli.Usagef("--from goes with --shard")
		case node.shard == "":
			return recoverNode(cmd, args[0], node.secretFile, *yes, *dryRun)
		}
		return node.changeNodes(cmd, []string{*from}, func(ctx context.Context, o clusterClient, nodes []string) (string, error) {
			if *dryRun || !*yes {
				statement, err := o.RecoverShard(ctx, nodes[0], true)
				if err != nil || *dryRun {
					return statement, err
				}
				cli.DoneLines(cmd, statement)
			}
			if err := cli.Confirm(cmd, *yes, "give up the other replicas of "+node.shard+" for good"); err != nil {
				return "", err
			}
			return o.RecoverShard(ctx, nodes[0], false)
		})
	}
	return cmd
}

func recoverNode(cmd *cobra.Command, folder, secretFile string, yes, dryRun bool) (err error) {
	secret, err := readSecret(cmd, secretFile)
	if err != nil {
		return err
	}
	r, err := server.PlanRecovery(folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	cli.PrintStatement(cmd, r.Statement)
	if err := r.Check(cmd.Context(), secret); err != nil {
		return err
	}
	if dryRun {
		cli.Done(cmd, "nothing was changed")
		return nil
	}
	if err := cli.Confirm(cmd, yes, "give up all other nodes for good"); err != nil {
		return err
	}
	if err := r.Apply(); err != nil {
		return err
	}
	cli.Done(cmd, "the statement is in %s. Start this node as before, and others after `metaq cluster rejoin` on their data folders", r.Path)
	return nil
}
