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
	"github.com/metaqio/metaq/internal/cluster/placement"
)

func newStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show who leads, who is behind, and what failure is survived",
		Long: "Shows the nodes of a cluster as one of them sees them, or a single server. With more than 16 shards it begins with a summary and\n" +
			"what is wrong, and has a row for each node. The exit code is 1 when a shard has no leader.",
		Example: "  metaq cluster status\n  metaq cluster status --output json | jq .survives",
		Args:    cli.Args(cobra.NoArgs),
	}
	node, output := addOperatorFlags(cmd), cli.OutputFlag(cmd)
	replicas := cmd.Flags().Bool("replicas", false, "list each replica, also if there are more than 16 shards")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return node.run(cmd, func(_ context.Context, _ clusterClient, status health.Status) error {
			grid, summarized := statusGrid(status), len(status.Shards) > placement.FewShards && !*replicas && *output == cli.FormatTable
			if summarized {
				nodes := summarizeNodes(status)
				printOverview(cmd, status, nodes)
				grid = nodeGrid(nodes)
			}
			if err := cli.Print(cmd, *output, status, grid); err != nil {
				return err
			}
			led := status.Leader != ""
			for _, s := range status.Shards {
				led = led && s.Leader != ""
				if summarized {
					continue
				} else if s.Lost {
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
			for _, r := range status.Repairs {
				cli.Done(cmd, "%s", r)
			}
			for _, l := range status.Losses {
				cli.Done(cmd, "%s", l)
			}
			cli.Done(cmd, "%s", status.Summary)
			if !led {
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

func stateOf(n health.NodeStatus) string {
	switch {
	case n.Failed:
		return "failed"
	case !n.Up && n.Rebuilt:
		return "down, rebuilt elsewhere"
	case !n.Up:
		return "down"
	case n.CutOff:
		return "cut off"
	case n.CatchingUp:
		return "catching up"
	case n.DamagedBytes > n.LostBytes:
		return "repairing"
	case n.LostBytes > 0:
		return "damaged"
	case n.Leaving:
		return "leaving"
	}
	return "ready"
}

func statusRow(n health.NodeStatus) []any {
	state, behind := stateOf(n), strconv.FormatInt(n.BehindBytes, 10)
	if n.Failed || !n.Up {
		behind = "-"
	}
	links := "plain"
	if !n.Up {
		links = "-"
	} else if n.Encrypted {
		links = "TLS"
	}
	return []any{cli.OrDash(n.Address), n.Role, state, behind, cli.OrDash(n.Version), links, cli.OrDash(n.Problem)}
}
