package backupcmd

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

func newRelease() *cobra.Command {
	cmd := &cobra.Command{
		Use: "release", Short: "Let a restored server or cluster replace the original",
		Long: "Imports may go on, their shards register with the name servers of their sources, and alarms are no longer marked as those of a copy.\n" +
			"Make sure that the original does not serve.",
		Example: "  metaq backup release --yes", Args: cli.Args(cobra.NoArgs),
	}
	api, yes := cli.APIFlags(cmd), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cli.Confirm(cmd, *yes, "let this copy act in the place of the original"); err != nil {
			return err
		}
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
			var before health.Restore
			if err := c.Do(ctx, http.MethodPost, "/backups/release", struct{}{}, &before); err != nil {
				return err
			}
			if !before.AwaitsRelease() {
				cli.Done(cmd, "the copy from backup %s was released on %s", before.Backup, moment(before.Released))
				return nil
			}
			cli.Done(cmd, "the copy from backup %s is released", before.Backup)
			for _, i := range before.Imports {
				cli.Done(cmd, "the import of %s may go on, with the name servers %s", i.Shard, strings.Join(i.Nameservers, ", "))
			}
			return nil
		})
	}
	return cmd
}
