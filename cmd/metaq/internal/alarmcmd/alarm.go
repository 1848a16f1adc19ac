package alarmcmd

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

// New returns the command `metaq alarm`.
func New() *cobra.Command {
	cmd := parent("alarm", "See alarms, and decide when they fire and who gets them",
		newList(), newShow(),
		call(leaf("take ID", "Say that you see to an alarm, which ends its reminders", "take "+exampleID, 1), http.MethodPost, "/alarms/%s/take", "alarm %s taken"),
		call(leaf("release ID", "Give a taken alarm back", "release "+exampleID, 1), http.MethodPost, "/alarms/%s/release", "alarm %s released"),
		newTest(), newOutbox(), newReceiver(), newRule(), newSilence())

	return cmd
}

const exampleID = "lag-5b1d3c0a7e9f2d44"

func newList() *cobra.Command {
	cmd := leaf("list", "List alarms, firing ones first", "list --state firing", 0)
	filters := map[string]*string{
		"state":    cmd.Flags().String("state", "", "only alarms in this `STATE`: pending, firing or resolved"),
		"kind":     cmd.Flags().String("kind", "", "only alarms of this `KIND`"),
		"subject":  subjectFlag(cmd),
		"owner":    cmd.Flags().String("owner", "", "only the alarms of this `USER`"),
		"silenced": cmd.Flags().String("silenced", "", "only silenced alarms; with --silenced=false, only the others"),
	}
	cmd.Flags().Lookup("silenced").NoOptDefVal = "true"
	return list(cmd, "/alarms", filters, []any{"ID", "STATE", "SEVERITY", "SINCE", "TAKEN BY", "SUMMARY"}, func(a alarm.Alarm) []any {
		if !a.SilencedUntil.IsZero() {
			a.State += ", silenced"
		}
		return []any{a.ID, a.State, a.Severity, cli.Second(a.Since), cli.OrDash(a.TakenBy), a.Summary}
	})
}

func newShow() *cobra.Command {
	cmd := leaf("show ID", "Show an alarm, what it means and what to do", "show "+exampleID, 1)
	format := cli.OutputFlag(cmd)
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, args []string) error {
		var a alarm.Alarm
		if err := c.Do(ctx, http.MethodGet, "/alarms/"+url.PathEscape(args[0]), nil, &a); err != nil {
			return err
		}
		return cli.Print(cmd, *format, a, cli.Grid{Header: []any{"ALARM", a.ID}, Rows: [][]any{
			{"summary", a.Summary}, {"meaning", a.Meaning}, {"next", a.Next}, {"state", a.State}, {"severity", a.Severity}, {"owner", cli.OrDash(a.Owner)},
			{"since", cli.Second(a.Since)}, {"fired", cli.Second(a.FiredAt)}, {"resolved", cli.Second(a.ResolvedAt)}, {"silenced until", cli.Second(a.SilencedUntil)},
			{"taken by", cli.OrDash(a.TakenBy)}, {"console", a.Link},
		}})
	})
}
