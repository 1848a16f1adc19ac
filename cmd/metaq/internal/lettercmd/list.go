package lettercmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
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
	count := cmd.Flags().IntP("count", "c", 100, "how many; 0: all")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch err := c.parse(nil); {
		case err != nil:
			return err
		case *count < 0:
			return cli.Usagef("--count must not be negative")
		case c.group == "" && c.DeadLetterFilter != (manage.DeadLetterFilter{State: c.State}):
			return cli.Usagef("filters other than --state need --group")
		}
		return server.RunOn(cmd, "", func(ctx context.Context, _ *admin.Client, api *cli.UseCases) (err error) {
			switch {
			case api == nil:
				return errNoStates
			case c.group == "":
				err = listGroups(ctx, cmd, api, *output, c.State, *count)
			default:
				err = c.listLetters(ctx, cmd, api, *output, *count)
			}
			if cli.Unserved(err) {
				return errNoStates
			}
			return err
		})
	}
	return cmd
}

// oneMore is the limit that shows whether a list is longer than a count.
func oneMore(count int) int { return count + min(count, 1) }

// first cuts a list at a count, and says so.
func first[T any](cmd *cobra.Command, list []T, count int) []T {
	if count == 0 || len(list) <= count {
		return list
	}
	cli.Done(cmd, "only the first %d are shown; --count 0 shows all", count)
	return list[:count]
}

func listGroups(ctx context.Context, cmd *cobra.Command, api *cli.UseCases, output cli.Format, state string, count int) error {
	groups, err := apiclient.All[manage.DeadLetterCount](ctx, api, "/dead-letters?state="+state, oneMore(count))
	if err != nil {
		return err
	}
	groups = first(cmd, groups, count)
	g := cli.Grid{Header: []any{"GROUP", "NEW", "RESENT", "DISMISSED", "LAST NEW"}}
	for _, d := range groups {
		g.Add(d.Group, d.Count, d.Resent, d.Dismissed, cli.Moment(d.Newest.UnixMilli()))
	}
	return cli.Print(cmd, output, groups, g)
}

func (c *choice) listLetters(ctx context.Context, cmd *cobra.Command, api *cli.UseCases, output cli.Format, count int) error {
	bodyLimit := previewBytes
	if output == cli.FormatJSON {
		bodyLimit = 0
	}
	list, err := c.list(ctx, api, c.DeadLetterFilter, bodyLimit, oneMore(count))
	if err != nil {
		return err
	}
	list = first(cmd, list, count)
	g := cli.Grid{Header: []any{"DIED", "ID", "STATE", "REASON", "TOPIC", "ATTEMPTS", "CONSUMER", "KEYS", "BODY"}}
	for _, d := range list {
		body := cmp.Or(d.Body, d.BodyGBK)
		if body == "" && len(d.BodyBase64) > 0 {
			body = "(binary)"
		} else if d.Truncated {
			body += "…"
		}
		g.Add(cli.Moment(d.Stored.UnixMilli()), cmp.Or(d.ID, d.OffsetID), string(d.State), cli.OrDash(d.Reason), cli.OrDash(d.OriginTopic), d.Attempts,
			cli.OrDash(d.Client), cli.OrDash(strings.Join(d.Keys, " ")), body)
	}
	return cli.Print(cmd, output, list, g)
}
