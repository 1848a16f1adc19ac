package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/message"
)

func newTxnResume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resume ID",
		Short: "Resume checks of an abandoned transaction",
		Long: "Makes an open transaction again of a message in the topic TRANS_CHECK_MAX_TIME_TOPIC, where those go that nobody decided.\n" +
			"ID is its offset id, as `metaq message get --topic TRANS_CHECK_MAX_TIME_TOPIC` shows it.",
		Example: "  metaq txn resume 7F00000100002A9F0000000000003F29",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server := cli.AdminFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.RunOn(cmd, "", func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if err := resume(ctx, c, api, args[0]); err != nil {
				return err
			}
			cli.Done(cmd, "%s is an open transaction again", args[0])
			return nil
		})
	}
	return cmd
}

func resume(ctx context.Context, c *admin.Client, api *cli.UseCases, id string) error {
	if api == nil {
		return c.ResumeTransaction(ctx, id)
	}
	if _, _, err := message.ParseOffsetID(id); err != nil {
		return fmt.Errorf("offset id: %w", err)
	}
	m, err := c.ByID(ctx, "", id)
	if cli.Forbidden(err) { // RocketMQ's request needs no right to read the message
		return c.ResumeTransaction(ctx, id)
	}
	if err != nil {
		return err
	}
	return api.Once(ctx, http.MethodPost, cli.Path("transactions", m.Broker, m.Position, "resume"))
}
