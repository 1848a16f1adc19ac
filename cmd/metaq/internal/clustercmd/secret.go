package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/handshake"
)

func newSecret() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "secret",
		Short:   "Print a new cluster secret",
		Long:    "Prints a random secret. Give the same one to every node, with --cluster-secret-file or METAQ_CLUSTER_SECRET.",
		Example: "  metaq cluster secret > cluster.secret",
		Args:    cli.Args(cobra.NoArgs),
	}
	output := cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *output == cli.FormatJSON {
			return cli.Print(cmd, *output, map[string]string{"secret": handshake.NewSecret()}, cli.Grid{})
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), handshake.NewSecret())
		return err
	}
	return cmd
}
