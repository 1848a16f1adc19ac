package clustercmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// shownBroker is a broker with its status, as the command prints it.
type shownBroker struct {
	admin.Broker
	Runtime map[string]string `json:"runtime,omitempty"` // by RocketMQ's names
	Problem string            `json:"problem,omitempty"` // why there is none
}

func newShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show",
		Short: "List brokers and their message rates",
		Long: "Shows the brokers that a server knows. The exit code is 1 when one of them does not answer.\n" +
			"With --output json all that a broker tells of itself is printed, by RocketMQ's names.",
		Example: "  metaq cluster show\n  metaq cluster show --output json | jq '.[].runtime.commitLogMaxOffset'",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			brokers, err := c.Brokers(ctx)
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"CLUSTER", "BROKER", "ADDRESS", "VERSION", "IN/S", "OUT/S", "IN TODAY", "OUT TODAY"}}
			list := []shownBroker{}
			var failed error
			for _, b := range brokers {
				s := shownBroker{Broker: b}
				if s.Runtime, err = c.Runtime(ctx, b.Addr); err != nil {
					s.Problem = err.Error()
					failed = &cli.ReportedError{What: s.Problem}
					cli.Done(cmd, "broker %s: %v", b.Name, err)
				}
				list = append(list, s)
				g.Add(b.Cluster, b.Name, b.Addr, cli.OrDash(s.Runtime["brokerVersionDesc"]), tenSeconds(s.Runtime["putTps"]),
					tenSeconds(s.Runtime["getTransferredTps"]), cli.OrDash(s.Runtime["msgPutTotalTodayNow"]), cli.OrDash(s.Runtime["msgGetTotalTodayNow"]))
			}
			if err := cli.Print(cmd, *output, list, g); err != nil {
				return err
			}
			return failed
		})
	}
	return cmd
}

// tenSeconds is the first of the three rates that brokers tell: over 10 seconds, a minute and ten minutes.
func tenSeconds(rates string) string {
	first, _, _ := strings.Cut(rates, " ")
	if whole, fraction, ok := strings.Cut(first, "."); ok && len(fraction) > 1 {
		first = whole + "." + fraction[:1]
	}
	return cli.OrDash(first)
}
