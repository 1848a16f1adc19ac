package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/cluster"
)

func newClusterSecret() *cobra.Command {
	return &cobra.Command{
		Use:     "secret",
		Short:   "Print a new cluster secret",
		Long:    "Prints a random secret. Give the same one to every node, with --cluster-secret-file or METAQ_CLUSTER_SECRET.",
		Example: "  metaq cluster secret > cluster.secret",
		Args:    arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), cluster.NewSecret())
			return err
		},
	}
}
