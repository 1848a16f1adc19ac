package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/server"
)

func newRejoin() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rejoin FOLDER",
		Short: "Prepare a stopped node to join its cluster as a new member",
		Long: "Moves the replicas of a node that was given up, removed or damaged into a subfolder, and deletes nothing. Started as before, the node joins\n" +
			"its cluster, or the one that has taken over, copies the shards, and delivers its spool. It never founds a new cluster.",
		Example: "  metaq cluster rejoin ./data --yes",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	yes := cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.Confirm(cmd, *yes, "set the replicas and votes of this node aside"); err != nil {
			return err
		}
		quarantineDir, err := server.Rejoin(args[0])
		if err != nil {
			return err
		}
		if quarantineDir != "" {
			cli.Done(cmd, "the old replicas are in %s. After a takeover, run `metaq cluster salvage` on that folder before you delete it", quarantineDir)
		}
		cli.Done(cmd, "start the node as before: it joins its cluster as a new member")
		return nil
	}
	return cmd
}
