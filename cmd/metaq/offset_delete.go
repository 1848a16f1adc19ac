package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newOffsetDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "delete",
		SuggestFor: []string{"forget", "remove"},
		Short:      "Forget the offsets of a group in one topic",
		Long: "Forgets how far a consumer group has consumed a topic that it no longer subscribes, so that it has no lag there.\n" +
			"If it subscribes the topic again, it begins as a new group does. Its other topics and its settings stay.",
		Example: "  metaq offset delete --group billing --topic orders --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, of, yes := cli.AdminFlags(cmd), addOffsetFlags(cmd), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := of.check(); err != nil {
			return err
		}
		what := fmt.Sprintf("offsets of group %s in topic %s", of.whose(), of.topic)
		if err := cli.Confirm(cmd, *yes, "delete the "+what); err != nil {
			return err
		}
		return server.RunOn(cmd, "", func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			var err error
			if api != nil {
				err = api.Do(ctx, http.MethodDelete, of.path(), nil, nil)
			} else {
				err = c.DeleteOffsets(ctx, of.whose(), of.topic)
			}
			if err != nil {
				return cmp.Or(cli.ClassicDirectory(c).Require(ctx), err)
			}
			cli.Done(cmd, "%s deleted", what)
			return nil
		})
	}
	return cmd
}
