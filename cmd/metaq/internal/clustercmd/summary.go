package clustercmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
)

// maxListed bounds the shards with problems that the summary of a large cluster names.
const maxListed = 20

// nodeSummary is a node with all its replicas.
type nodeSummary struct {
	health.NodeStatus
	leads, keeps   int
	rate, logBytes int64
}

func (n *nodeSummary) isWell() bool { return n.IsHealthy() && n.Problem == "" && !n.Leaving }

// summarizeNodes gives each node the worst state of its replicas, and sorts those with a problem first.
func summarizeNodes(status health.Status) []*nodeSummary {
	var nodes []*nodeSummary
	byID := map[uint64]*nodeSummary{}
	for _, n := range status.Nodes {
		byID[n.ID] = &nodeSummary{NodeStatus: n}
		nodes = append(nodes, byID[n.ID])
	}
	for _, s := range status.Shards {
		for _, r := range s.Nodes {
			n := byID[r.ID]
			if n == nil {
				continue
			}
			n.keeps, n.rate, n.logBytes = n.keeps+1, n.rate+s.BytesPerSecond, n.logBytes+s.LogBytes
			if r.Address == s.Leader {
				n.leads++
			}
			n.Failed, n.CatchingUp, n.CutOff = n.Failed || r.Failed, n.CatchingUp || r.CatchingUp, n.CutOff || r.CutOff
			n.BehindBytes = max(n.BehindBytes, r.BehindBytes)
			if n.Problem == "" && r.Problem != "" {
				n.Problem = s.Name + ": " + r.Problem
			}
		}
	}
	slices.SortStableFunc(nodes, func(a, b *nodeSummary) int { return cmp.Compare(oneIf(a.isWell()), oneIf(b.isWell())) })
	return nodes
}

func oneIf(is bool) int {
	if is {
		return 1
	}
	return 0
}

// nodeGrid has a row for each node.
func nodeGrid(nodes []*nodeSummary) cli.Grid {
	g := cli.Grid{Header: []any{"NODE", "ZONE", "STATE", "LEADS", "REPLICAS", "WRITES MB/S", "LOGS GB", "VERSION", "PROBLEM"}}
	for _, n := range nodes {
		g.Add(n.Address, cli.OrDash(n.Zone), stateOf(n.NodeStatus), n.leads, n.keeps, fmt.Sprintf("%.1f", float64(n.rate)/1e6),
			fmt.Sprintf("%.1f", float64(n.logBytes)/1e9), cli.OrDash(n.Version), cli.OrDash(n.Problem))
	}
	return g
}

// printOverview prints a summary of a large cluster, and lists the least healthy shards.
func printOverview(cmd *cobra.Command, status health.Status, nodes []*nodeSummary) {
	out := cmd.OutOrStdout()
	troubled := slices.DeleteFunc(slices.Clone(status.Shards), func(s health.ShardStatus) bool { return troubleOf(s) == "" })
	slices.SortStableFunc(troubled, func(a, b health.ShardStatus) int {
		return cmp.Or(cmp.Compare(oneIf(a.Leader != ""), oneIf(b.Leader != "")), cmp.Compare(a.Survives, b.Survives))
	})
	well := 0
	for _, n := range nodes {
		well += oneIf(n.isWell())
	}
	fmt.Fprintf(out, "%d of %d nodes and %d of %d shards are in order.\n", well, len(nodes), len(status.Shards)-len(troubled), len(status.Shards))
	printTroubled(out, troubled)
	fmt.Fprintln(out)
}

func printTroubled(out io.Writer, shards []health.ShardStatus) {
	for _, s := range shards[:min(len(shards), maxListed)] {
		fmt.Fprintf(out, "  %s %s\n", s.Name, troubleOf(s))
	}
	if more := len(shards) - maxListed; more > 0 {
		fmt.Fprintf(out, "  and %d more: --replicas lists all\n", more)
	}
}

// troubleOf says what is wrong with a shard, or "".
func troubleOf(s health.ShardStatus) string {
	switch i := slices.IndexFunc(s.Nodes, func(n health.NodeStatus) bool { return !n.IsHealthy() && !n.Spare }); {
	case s.Lost:
		return "is on no node any more: `metaq cluster rebalance` begins it anew, empty"
	case s.Waiting != "":
		return s.Waiting
	case i >= 0:
		return fmt.Sprintf("lacks %s (%s)", s.Nodes[i].Address, stateOf(s.Nodes[i]))
	}
	if i := slices.IndexFunc(s.Nodes, func(n health.NodeStatus) bool { return n.DamagedBytes > 0 }); i >= 0 {
		return fmt.Sprintf("is damaged on %s: %s", s.Nodes[i].Address, s.Nodes[i].Problem)
	}
	return ""
}
