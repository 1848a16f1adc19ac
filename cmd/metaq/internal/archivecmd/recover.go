package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

func newRecover() *cobra.Command {
	cmd := &cobra.Command{
		Use: "recover TOPIC", Short: "Bring back the catalog of a topic's objects, after a loss of the views",
		Long: "The server reads each object in the topic's folder once. It then serves their messages again, and deletes them as the topic's retention says.\n" +
			"If the topic is gone too, first create it with its queues, its retention.time and --perm r.",
		Example: "  metaq archive recover orders --yes", ValidArgsFunction: cli.Lister(cli.ListTopics).Complete, Args: cli.Args(cobra.ExactArgs(1)),
	}
	api, yes := cli.SlowAPIFlags(cmd, 5*time.Minute), cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.Confirm(cmd, *yes, "let this server serve, and in time delete, all objects in the folder of topic "+args[0]); err != nil {
			return err
		}
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
			sum, missing, err := recoverTopic(ctx, cmd, c, args[0])
			if sum.Objects > 0 {
				cli.Done(cmd, "the catalog has %s with %s again", cli.Counted(sum.Objects, "object"), cli.Counted(sum.Messages, "message"))
			} else if err == nil && len(missing) == 0 {
				cli.Done(cmd, "the catalog lacks no object of the topic, so nothing was changed")
			}
			if sum.Earlier > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "left out: %s of an earlier topic with this name; `metaq archive read` prints them\n", cli.Counted(sum.Earlier, "object"))
			}
			for _, name := range sum.Damaged {
				err = errors.Join(err, fmt.Errorf("%s is damaged, and left out", name))
			}
			return errors.Join(err, incomplete(missing))
		})
	}
	return cmd
}

// recoverTopic repeats the request until all shards are done, and adds up their answers.
func recoverTopic(ctx context.Context, cmd *cobra.Command, c *apiclient.Client, topic string) (sum archiving.Recovered, missing []string, _ error) {
	progress := newProgress(cmd, "reading")
	defer progress.Clear()
	for {
		var step archival.ArchiveRecovery
		if err := c.Do(ctx, http.MethodPost, "/archive/recover", archival.RecoverArchiveRequest{Topic: topic}, &step); err != nil {
			return sum, nil, err
		}
		sum = archiving.Recovered{Done: true, Objects: sum.Objects, Messages: sum.Messages}
		for _, s := range step.Shards {
			sum.Done, sum.Read, sum.Total, sum.Earlier = sum.Done && s.Done, sum.Read+s.Read, sum.Total+s.Total, sum.Earlier+s.Earlier
			sum.Objects, sum.Messages, sum.Damaged = sum.Objects+s.Objects, sum.Messages+s.Messages, append(sum.Damaged, s.Damaged...)
		}
		if sum.Done {
			return sum, step.Missing, nil
		}
		progress.show(sum.Read, sum.Total)
	}
}
