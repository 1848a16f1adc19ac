package lettercmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
)

// previewBytes is how much of a body a table shows.
const previewBytes = 40

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List new dead letters, or the groups that have some",
		Long:    "With --group, lists that group's new dead letters with their ids and reasons, the oldest first. Without, counts them for each group.",
		Example: "  metaq dead-letter list\n  metaq dead-letter list --group billing --reason MAX_ATTEMPTS\n  metaq dead-letter list --group billing --state all --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output, c := cli.AdminFlags(cmd), cli.OutputFlag(cmd), choiceFlags(cmd)
	c.stateFlag(cmd)
	limit := cmd.Flags().IntP("limit", "l", 100, "how many; 0: all")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch err := c.parse(nil); {
		case err != nil:
			return err
		case *limit < 0:
			return cli.Usagef("--limit must not be negative")
		case c.group == "" && c.DeadLetterFilter != (deadletters.DeadLetterFilter{State: c.State}):
			return cli.Usagef("filters other than --state need --group")
		}
		return run(cmd, server, func(ctx context.Context, _ *admin.Client, api *cli.UseCases) error {
			switch {
			case api == nil:
				return fmt.Errorf("%w; `metaq message get --topic %%DLQ%%GROUP` shows all dead letters of a group", errNoStates)
			case c.group == "":
				return listGroups(ctx, cmd, api, *output, c.State, *limit)
			}
			return c.listLetters(ctx, cmd, api, *output, *limit)
		})
	}
	return cmd
}

// oneMore returns how many items to request in order to detect that a list exceeds a limit.
func oneMore(limit int) int { return limit + min(limit, 1) }

// first truncates a list at a limit, and tells the user about the truncation.
func first[T any](cmd *cobra.Command, list []T, limit int) []T {
	if limit == 0 || len(list) <= limit {
		return list
	}
	cli.Done(cmd, "only the first %d are shown; --limit 0 shows all", limit)
	return list[:limit]
}

func listGroups(ctx context.Context, cmd *cobra.Command, api *cli.UseCases, output cli.Format, state string, limit int) error {
	groups, err := apiclient.All[deadletters.DeadLetterCount](ctx, api, "/dead-letters?state="+state, oneMore(limit))
	if err != nil {
		return err
	}
	groups = first(cmd, groups, limit)
	g := cli.Grid{Header: []any{"GROUP", "NEW", "RESENT", "DISMISSED", "LAST NEW"}}
	for _, d := range groups {
		g.Add(d.Group, d.Count, d.Resent, d.Dismissed, cli.Moment(d.Newest.UnixMilli()))
	}
	return cli.Print(cmd, output, groups, g)
}

func (c *choice) listLetters(ctx context.Context, cmd *cobra.Command, api *cli.UseCases, output cli.Format, limit int) error {
	bodyLimit := previewBytes
	if output == cli.FormatJSON {
		bodyLimit = 0
	}
	list, err := c.list(ctx, api, c.DeadLetterFilter, bodyLimit, oneMore(limit))
	if err == nil && len(list) == 0 {
		err = cli.APIDirectory(api).Require(ctx, cli.KindTopic)
	}
	if err != nil {
		return err
	}
	list = first(cmd, list, limit)
	g := cli.Grid{Header: []any{"DIED", "ID", "STATE", "REASON", "TOPIC", "ATTEMPTS", "CONSUMER", "KEYS", "BODY", "ERROR"}}
	for _, d := range list {
		body := cmp.Or(d.Body, d.BodyGBK)
		switch {
		case d.Hidden:
			body = "(hidden)"
		case body == "" && len(d.BodyBase64) > 0:
			body = "(binary)"
		case d.Truncated:
			body += "…"
		}
		g.Add(cli.Moment(d.Stored.UnixMilli()), cmp.Or(d.ID, d.OffsetID), string(d.State), cli.OrDash(d.Reason), cli.OrDash(d.OriginTopic), d.Attempts,
			cli.OrDash(d.Client), cli.OrDash(strings.Join(d.Keys, " ")), body, cli.OrDash(d.Error))
	}
	return cli.Print(cmd, output, list, g)
}
