package accesscmd

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/access"
)

func newWhy() *cobra.Command {
	cmd := &cobra.Command{
		Use: "why", Short: "Say whether a user's key may do something, and name the deciding rule",
		Long:    "Decides as the server does while authentication is required. Without a resource it asks about the cluster. The exit code is 1 for a refusal.",
		Example: "  metaq access why --user shop --action pub --topic orders\n  metaq access why --user billing --action sub --topic orders --group billing --from 10.1.2.3",
	}
	f := cmd.Flags()
	user, action := f.String("user", "", "the `USER`"), f.String("action", "", "the `ACTION`: pub, sub, create, update, delete, get or list")
	topic, group := f.StringP("topic", "t", "", "the `TOPIC`"), f.StringP("group", "g", "", "the consumer `GROUP`")
	exchange, transactional := f.String("exchange", "", "the `EXCHANGE`"), f.String("transactional-id", "", "the `ID` of one of Kafka's producers")
	from := f.String("from", "", "the client's IP `ADDRESS`, for rules with sources")
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		if *user == "" || *action == "" {
			return cli.Usagef("give --user and --action; see %s --help", cmd.CommandPath())
		}
		var e access.Explanation
		q := url.Values{"action": {*action}, "topic": {*topic}, "group": {*group}, "exchange": {*exchange}, "transactional_id": {*transactional}, "from": {*from}}
		if err := c.Do(ctx, http.MethodGet, userPath(*user)+"/why?"+q.Encode(), nil, &e); err != nil {
			return err
		}
		decision := map[bool]string{true: "allowed", false: "refused"}
		g := cli.Grid{Header: []any{"RESOURCE", "ACTION", "DECISION", "BECAUSE"}}
		for _, s := range e.Steps {
			g.Add(cli.OrDash(cell(s.Resource)), cli.OrDash(s.Action), decision[s.Allowed], oneLine(s.Reason))
		}
		if err := cli.Print(cmd, c.Format, e, g); err != nil {
			return err
		}
		for _, remark := range e.Notes {
			cli.Done(cmd, "note: %s", remark)
		}
		if !e.Allowed {
			return &cli.ReportedError{What: "refused"}
		}
		return nil
	})
}
