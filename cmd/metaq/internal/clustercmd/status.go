package clustercmd

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster"
)

func newStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show who leads, who is behind, and what failure is survived",
		Long:    "Shows the nodes that were started with --join, as one of them sees them. The exit code is 1 when it has no leader.",
		Example: "  metaq cluster status\n  metaq cluster status --output json | jq .survives",
		Args:    cli.Args(cobra.NoArgs),
	}
	node, output := addOperatorFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return node.run(cmd, func(_ context.Context, _ cluster.Operator, status cluster.Status) error {
			g := cli.Grid{Header: []any{"NODE", "ROLE", "STATE", "BYTES BEHIND", "VERSION", "PROBLEM"}}
			for _, n := range status.Nodes {
				state, behind := "ready", strconv.FormatInt(n.BehindBytes, 10)
				if !n.Up {
					state, behind = "down", "-"
				} else if n.CatchingUp {
					state = "catching up"
				}
				g.Add(cli.OrDash(n.Address), n.Role, state, behind, cli.OrDash(n.Version), cli.OrDash(n.Problem))
			}
			if err := cli.Print(cmd, *output, status, g); err != nil {
				return err
			}
			if cli.Done(cmd, "%s", status.Summary); status.Leader == "" {
				return errors.New("there is no leader: one is elected as soon as a majority of the voters is ready and connected")
			}
			return nil
		})
	}
	return cmd
}
