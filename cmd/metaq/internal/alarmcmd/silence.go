package alarmcmd

import (
	"context"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

var silenceHeader = []any{"ID", "KIND", "SUBJECT", "UNTIL", "BY", "REASON"}

func silenceRow(q alarm.Silence) []any {
	return []any{q.ID, cli.OrDash(string(q.Kind)), subjectCell(q.Kind, q.Subject), cli.Second(q.Until), q.By, cli.OrDash(q.Reason)}
}

func newSilence() *cobra.Command {
	return parent("silence", "Hold notifications back for a while", newSilenceCreate(),
		list(leaf("list", "List silences", "silence list", 0), "/silences", nil, silenceHeader, silenceRow),
		call(leaf("delete ID", "End a silence early", "silence delete k3v7q2m5x4ab", 1), http.MethodDelete, "/silences/%s", "silence %s ended"))
}

func newSilenceCreate() *cobra.Command {
	cmd := leaf("create", "Silence all alarms, or those of a kind or subject", "silence create --subject billing --for 2h --reason deployment", 0)
	kind, subject, format := cmd.Flags().String("kind", "", "only alarms of this `KIND`"), subjectFlag(cmd), cli.OutputFlag(cmd)
	length, reason := new(time.Duration), cmd.Flags().String("reason", "", "`TEXT` for your colleagues")
	cli.DurationVar(cmd.Flags(), length, "for", time.Hour, "how long")
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, _ []string) error {
		q := alarm.Silence{Kind: alarm.Kind(*kind), Subject: *subject, Until: time.Now().Add(*length), Reason: *reason}
		if err := c.Do(ctx, http.MethodPost, "/silences", q, &q); err != nil {
			return err
		}
		return cli.Print(cmd, *format, q, cli.Grid{Header: silenceHeader, Rows: [][]any{silenceRow(q)}})
	})
}
