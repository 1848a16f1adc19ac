package main

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
)

func newGroupUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update GROUP",
		Short:   "Change the given options of a consumer group",
		Example: "  metaq group update billing --retry-max 3\n  metaq group update billing --consume=false",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.AdminFlags(cmd), addGroupFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change, err := flags.change()
		if err != nil {
			return err
		}
		return server.RunOn(cmd, flags.broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if api != nil {
				err = flags.storeGroup(ctx, api, http.MethodPatch, cli.Path("groups", args[0]), change)
			} else {
				err = fallback.UpdateGroup(ctx, c, args[0], flags.broker, change)
			}
			if err != nil {
				return err
			}
			cli.Done(cmd, "group %s updated", args[0])
			return nil
		})
	}
	return cmd
}
