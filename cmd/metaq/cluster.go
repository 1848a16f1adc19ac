package main

import "github.com/spf13/cobra"

func newCluster() *cobra.Command {
	cmd := parent(&cobra.Command{
		Use:     "cluster",
		GroupID: groupAdmin,
		Short:   "Show brokers and their configuration, and manage the nodes of a cluster",
		Example: "  metaq cluster show\n  metaq cluster config --broker broker-a",
	})
	cmd.AddCommand(newClusterShow(), newClusterConfig(), newClusterStatus(), newClusterMoveLeader(), newClusterRemove(), newClusterSecret())
	return cmd
}
