package queuecmd

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

func newPurge() *cobra.Command {
	cmd := &cobra.Command{
		Use: "purge QUEUE", Short: "Drop the ready messages of a queue",
		Long:    "Has the queue's group skip its ready messages. They stay in the topic until retention deletes them. Unacknowledged messages stay with their consumers.",
		Example: "  metaq queue purge mail --yes",
	}
	queue, yes := targetFlag(cmd), cli.YesFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if err := cli.Confirm(cmd, *yes, "drop the ready messages of "+queue.text(c)); err != nil {
			return err
		}
		var purged queues.Purged
		if err := c.Do(ctx, http.MethodPost, queue.path(c, "/purge"), nil, &purged); err != nil {
			return err
		}
		cli.Done(cmd, "dropped %s of %s", cli.Counted(purged.Messages, "message"), queue.text(c))
		return nil
	})
}

func newDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete QUEUE", Short: "Delete a queue with its messages and bindings",
		Long:    "Deletes a queue with its topic, its group and its bindings, and cancels its consumers. A topic that the queue has adopted stays, and its group skips the ready messages.",
		Example: "  metaq queue delete mail --if-unused --if-empty --yes",
	}
	queue, yes := targetFlag(cmd), cli.YesFlag(cmd)
	ifUnused := cmd.Flags().Bool("if-unused", false, "refuse if it has consumers")
	ifEmpty := cmd.Flags().Bool("if-empty", false, "refuse if it has ready or unacknowledged messages")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if err := cli.Confirm(cmd, *yes, "delete "+queue.text(c)+" with its messages and bindings"); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodDelete, queue.path(c, "")+fmt.Sprintf("&if_unused=%t&if_empty=%t", *ifUnused, *ifEmpty), nil, queue.text(c)+" deleted")
	})
}
