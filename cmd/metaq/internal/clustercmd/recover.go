package clustercmd

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
)

func newRecover() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover DIR",
		Short: "Go on with one node when the majority is gone for good",
		Long: "Makes the node with the data folder DIR the only member of a new cluster, with all the shards that it has. Whatever only the others had is\n" +
			"lost: a statement says what that may be, and is kept in DIR. Stop all nodes first, and compare the survivors with --dry-run.",
		Example: "  metaq cluster recover ./data --dry-run\n  metaq cluster recover ./data --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	var secretFile string
	addSecretFlag(cmd, &secretFile)
	yes, dryRun := cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		secret, err := daemon.ReadSecret(secretFile, os.Getenv("METAQ_CLUSTER_SECRET"))
		if err != nil {
			return err
		}
		r, err := server.PlanRecovery(args[0])
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, r.Close()) }()
		fmt.Fprint(cmd.OutOrStdout(), r.Statement)
		if err := r.Check(cmd.Context(), secret); err != nil {
			return err
		}
		if *dryRun {
			cli.Done(cmd, "nothing was changed")
			return nil
		}
		if err := cli.Confirm(cmd, *yes, "give up all other nodes for good"); err != nil {
			return err
		}
		if err := r.Apply(); err != nil {
			return err
		}
		cli.Done(cmd, "the statement is in %s. Start this node as before, and others with empty data folders", r.Path)
		return nil
	}
	return cmd
}
