package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/cluster"
)

func newClusterSecret() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "secret",
		Short:   "Print a new cluster secret",
		Long:    "Prints a random secret. Give the same one to every node, with --cluster-secret-file or METAQ_CLUSTER_SECRET.",
		Example: "  metaq cluster secret > cluster.secret",
		Args:    arguments(cobra.NoArgs),
	}
	output := outputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *output == formatJSON {
			return printResult(cmd, *output, map[string]string{"secret": cluster.NewSecret()}, grid{})
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), cluster.NewSecret())
		return err
	}
	return cmd
}
