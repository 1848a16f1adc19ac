package clustercmd

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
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
		return node.run(cmd, func(_ context.Context, _ clusterClient, status health.Status) error {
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
			sayWhereNodesAre(cmd, status)
			for _, s := range status.Snapshots {
				cli.Done(cmd, "%s", s)
			}
			for _, t := range status.Takeovers {
				cli.DoneLines(cmd, t.String())
			}
			if len(status.Foreign) > 0 {
				cli.Done(cmd, "a second cluster answers at %s, and clients that have those addresses send to it: stop those nodes, and keep their data folders",
					strings.Join(status.Foreign, ", "))
			}
			if status.Restored != nil {
				cli.DoneLines(cmd, status.Restored.String())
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

func sayWhereNodesAre(cmd *cobra.Command, status health.Status) {
	if status.ActiveRegion != "" {
		cli.Done(cmd, "the active region is %s", status.ActiveRegion)
	}
	for _, s := range status.Standby {
		cli.Done(cmd, "%s", s)
	}
	for _, z := range status.Zones {
		cli.Done(cmd, "%s", z)
	}
}

// statusGrid has a row for each replica.
func statusGrid(status health.Status) cli.Grid {
	g := cli.Grid{Header: []any{"NODE", "ROLE", "STATE", "BYTES BEHIND", "VERSION", "LINKS", "PROBLEM"}}
	row := statusRow
	if slices.ContainsFunc(status.Nodes, func(n health.NodeStatus) bool { return n.Zone != "" || n.Region != "" }) {
		g.Header = slices.Insert(g.Header, 1, "REGION", "ZONE")
		row = func(n health.NodeStatus) []any {
			return slices.Insert(statusRow(n), 1, any(cli.OrDash(n.Region)), any(cli.OrDash(n.Zone)))
		}
	}
	if len(status.Shards) < 2 {
		for _, n := range status.Nodes {
			g.Add(row(n)...)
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
			g.Add(append([]any{s.Name, cli.OrDash(port)}, row(n)...)...)
		}
	}
	return g
}

func statusRow(n health.NodeStatus) []any {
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
