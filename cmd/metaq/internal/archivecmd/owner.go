package archivecmd

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

func newClaim() *cobra.Command {
	cmd := &cobra.Command{
		Use: "claim", Short: "Make this server the owner of its objects, after its data folder was moved or copied",
		Long:    "This server then deletes the objects that it no longer needs. Any other copy of it only reads the archive, until it disowns the objects.",
		Example: "  metaq archive claim --yes",
	}
	return settling(cmd, archival.OwnerRequest{}, "let this server delete objects that its other copies may still read",
		"now owned by this server")
}

func newDisown() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disown", Short: "Leave the objects so far to the server that this one is a copy of",
		Long:    "This server then reads these objects and never deletes them, as a restored backup does. It owns the objects that it uploads later.",
		Example: "  metaq archive disown --yes",
	}
	return settling(cmd, archival.OwnerRequest{Disown: true}, "leave the objects so far to another server for good", "left to another server")
}

func settling(cmd *cobra.Command, r archival.OwnerRequest, question, outcome string) *cobra.Command {
	yes := cli.YesFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		if err := cli.Confirm(cmd, *yes, question); err != nil {
			return err
		}
		var settled archival.Settled
		if err := c.Do(ctx, http.MethodPost, "/archive/owner", r, &settled); err != nil {
			return err
		}
		if len(settled.Shards) > 0 {
			cli.Done(cmd, "the objects of %s are %s", strings.Join(settled.Shards, ", "), outcome)
		} else if len(settled.Missing) == 0 {
			cli.Done(cmd, "no shard is in doubt about its objects, so nothing was changed")
		}
		return incomplete(settled.Missing)
	})
}
