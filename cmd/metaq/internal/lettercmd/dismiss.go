package lettercmd

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
)

func newDismiss() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dismiss [ID…]",
		Short: "Mark new dead letters as needing no attention",
		Long: "Dismisses new dead letters of a consumer group: those with the given ids, or all from a place on. They leave lists, counts and the alarm.\n" +
			"They stay stored, and `metaq dead-letter resend --state dismissed` can still send them.",
		Example: "  metaq dead-letter dismiss --group billing 7F00000100002A9F0000000000003F29\n" +
			"  metaq dead-letter dismiss --group billing --from earliest --until 7d --yes",
	}
	server, output, yes, dryRun, c := cli.AdminFlags(cmd), cli.OutputFlag(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd), choiceFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if err := c.parseForChange(ids); err != nil {
			return err
		}
		if err := cli.CanConfirm(cmd, *yes || *dryRun, "dismiss dead letters of group "+c.group); err != nil {
			return err
		}
		return run(cmd, server, func(ctx context.Context, _ *admin.Client, api *cli.UseCases) error {
			if err := c.pin(ctx, api); err != nil {
				return err
			}
			found, err := c.find(ctx, api, false)
			if err != nil {
				return err
			}
			what := fmt.Sprintf("dismiss %s of group %s", cli.Counted(len(found), "dead letter"), c.group)
			if *dryRun {
				cli.Done(cmd, "would %s", what)
			} else if err = cli.Confirm(cmd, *yes || len(found) == 0, what); err == nil {
				found, err = c.dismiss(ctx, cmd, api, found)
			}
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"BROKER", "OFFSET", "ID", "TOPIC"}}
			rows := rowsOf(found, nil)
			for _, r := range rows {
				g.Add(r.Broker, r.Offset, r.ID, r.Topic)
			}
			return cli.Print(cmd, *output, rows, g)
		})
	}
	return cmd
}

// dismiss returns those of the letters that are dismissed afterwards.
func (c *choice) dismiss(
	ctx context.Context, cmd *cobra.Command, api *cli.UseCases, found []deadletters.DeadLetter,
) (_ []deadletters.DeadLetter, err error) {
	var dismissed int64
	for _, sel := range c.selections(found) {
		var done deadletters.Dismissal
		if err := api.Do(ctx, http.MethodPost, c.path("dismiss"), deadletters.DismissRequest{DeadLetterSelection: sel}, &done); err != nil {
			return nil, err
		}
		dismissed += done.Dismissed
	}
	if dismissed != int64(len(found)) { // the request was repeated, or somebody else has changed some
		if found, err = c.nowIn(ctx, api, found, letters.Dismissed); err != nil {
			return nil, err
		}
	}
	cli.Done(cmd, "%s of group %s dismissed", cli.Counted(len(found), "dead letter"), c.group)
	return found, nil
}
