package clustercmd

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster"
)

func newStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show who leads, who is behind, and what failure is survived",
		Long:    "Shows the nodes of a cluster as one of them sees them, or a single server. The exit code is 1 when a shard has no leader.",
		Example: "  metaq cluster status\n  metaq cluster status --output json | jq .survives",
		Args:    cli.Args(cobra.NoArgs),
	}
	node, output := addOperatorFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return node.run(cmd, func(_ context.Context, _ operator, status cluster.Status) error {
			if err := cli.Print(cmd, *output, status, statusGrid(status)); err != nil {
				return err
			}
			led := status.Leader != ""
			for _, s := range status.Shards {
				if led = led && s.Leader != ""; s.Lost {
					cli.Done(cmd, "no node has %s any more: `metaq cluster rebalance` begins it anew, empty", s.Name)
				} else if s.Waiting != "" {
					cli.Done(cmd, "%s %s", s.Name, s.Waiting)
				}
			}
			for _, s := range status.Snapshots {
				cli.Done(cmd, "%s", s)
			}
			for _, l := range status.Losses {
				cli.Done(cmd, "%s", l)
			}
			if cli.Done(cmd, "%s", status.Summary); !led {
				return errors.New("there is no leader: one is elected as soon as a majority of the voters is ready and connected")
			}
			return nil
		})
	}
	return cmd
}

// statusGrid has a row for each replica.
func statusGrid(status cluster.Status) cli.Grid {
	g := cli.Grid{Header: []any{"NODE", "ROLE", "STATE", "BYTES BEHIND", "VERSION", "LINKS", "PROBLEM"}}
	if len(status.Shards) < 2 {
		for _, n := range status.Nodes {
			g.Add(statusRow(n)...)
		}
		return g
	}
	g.Header = append([]any{"SHARD", "PORT"}, g.Header...)
	for _, s := range status.Shards {
		for _, n := range s.Nodes {
			port := ""
			if n.Port != 0 {
				port = strconv.Itoa(n.Port)
			} else if s.Name == status.Shards[0].Name {
				_, port, _ = net.SplitHostPort(n.Address)
			}
			if n.Address == s.Preferred && n.Address != s.Leader {
				n.Role += " (preferred)"
			}
			g.Add(append([]any{s.Name, cli.OrDash(port)}, statusRow(n)...)...)
		}
	}
	return g
}

func statusRow(n cluster.NodeStatus) []any {
	state, behind := "ready", strconv.FormatInt(n.BehindBytes, 10)
	switch {
	case n.Failed:
		state, behind = "failed", "-"
	case !n.Up:
		state, behind = "down", "-"
	case n.CutOff:
		state = "cut off"
	case n.CatchingUp:
		state = "catching up"
	case n.Leaving:
		state = "leaving"
	}
	links := "plain"
	if !n.Up {
		links = "-"
	} else if n.Encrypted {
		links = "TLS"
	}
	return []any{cli.OrDash(n.Address), n.Role, state, behind, cli.OrDash(n.Version), links, cli.OrDash(n.Problem)}
}
