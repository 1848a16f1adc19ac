package clustercmd

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

func newSpools() *cobra.Command {
	cmd := &cobra.Command{
		Use: "spools", Short: "Show what nodes have kept for available topics in each partition, and what has become of it", Example: "  metaq cluster spools",
	}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		var r spooling.Report
		if err := c.Do(ctx, http.MethodGet, "/cluster/spools", nil, &r); err != nil {
			return err
		}
		g := cli.Grid{Header: []any{"BEGAN", "ENDED", "NODES", "KEPT", "DELIVERED", "REFUSED", "LOST", "WAITING"}}
		var remarks []string
		for _, p := range r.Partitions {
			began, ended := cli.Moment(p.Began.UnixMilli()), cli.Time{}
			if !p.Ended.IsZero() {
				ended = cli.Moment(p.Ended.UnixMilli())
			}
			g.Add(began, ended, strings.Join(p.Nodes, ","), p.Kept, p.Delivered, p.Refused, p.Lost, p.Waiting)
			if p.Refused > 0 {
				remarks = append(remarks, "refused after "+began.String()+", and now in the topic "+spooled.RefusedTopic+": "+strings.Join(p.Refusals(), "; ")+
					". Remove the cause, and run `metaq dead-letter resend --group "+letters.SpoolGroup+" --from earliest`")
			}
		}
		for _, d := range r.Discarded {
			remarks = append(remarks, d.Node+" was removed with its spool on "+cli.Moment(d.Time.UnixMilli()).String()+": messages may be lost, unless `metaq cluster salvage` has read its data folder")
		}
		if len(r.Unreported) > 0 {
			remarks = append(remarks, "these nodes have not reported, and may have more messages: "+strings.Join(r.Unreported, ", "))
		}
		if len(r.Missing) > 0 {
			remarks = append(remarks, "no leader has answered for these shards, so what they have received is not counted: "+strings.Join(r.Missing, ", "))
		}
		err := cli.Print(cmd, c.Format, r, g)
		for _, remark := range remarks {
			cmd.PrintErrln(remark)
		}
		return err
	})
}
