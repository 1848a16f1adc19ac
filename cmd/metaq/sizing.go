package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/tools/sizing"
)

// sizingFlags are the inputs of the model.
type sizingFlags struct {
	load                              sizing.Load
	durability                        string
	nodes, shards, cores, utilization int
	diskSpace, diskSpeed              int64
	gigabits, processorFactor         float64
}

func newSizing() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sizing",
		Short: "Estimate the nodes, cores, disks and network for a load",
		Long: "Finds the smallest cluster of given machines that carries a load of the classic protocol, with three replicas. It needs no server.\n" +
			"All figures are modelled, from costs that were measured on three nodes: check them with `metaq bench` on your machines.",
		Example: "  metaq sizing --rate 50000 --size 1KiB --groups 2\n" +
			"  metaq sizing --rate 11600000 --batch 32 --retention 6h --cores 32 --disk-size 16TiB --disk-speed 2GiB --network 25",
		Args: cli.Args(cobra.NoArgs),
	}
	var f sizingFlags
	output, flags := cli.OutputFlag(cmd), cmd.Flags()
	flags.Float64VarP(&f.load.Rate, "rate", "r", 0, "messages a second that are sent")
	cli.SizeVar(flags, &f.load.BodyBytes, "size", 1<<10, "bytes of a body")
	flags.IntVarP(&f.load.Batch, "batch", "b", 1, "messages in a request")
	flags.IntVar(&f.load.Groups, "groups", 1, "consumer groups that get each message")
	cli.DurationVar(flags, &f.load.Retention, "retention", 72*time.Hour, "how long the log keeps a message")
	flags.Float64Var(&f.load.Compression, "compression", 1, "factor by which your messages shrink when they are compressed after an hour")
	flags.StringVar(&f.durability, "durability", "sync", "sync or async")
	flags.IntVar(&f.cores, "cores", 8, "cores of a node")
	cli.SizeVar(flags, &f.diskSpace, "disk-size", 2<<40, "size of a node's disk")
	cli.SizeVar(flags, &f.diskSpeed, "disk-speed", 500<<20, "bytes that a node's disk writes in a second")
	flags.Float64Var(&f.gigabits, "network", 10, "Gbit/s of a node's network")
	flags.IntVar(&f.utilization, "utilization", 60, "percent of the cores and speeds that the load may take; the rest is for peaks and failures")
	flags.Float64Var(&f.processorFactor, "processor-factor", 1, "processor time on your machines, as a multiple of the model's")
	flags.IntVar(&f.nodes, "nodes", 0, "estimate for so many nodes; 0: the fewest that fit")
	flags.IntVar(&f.shards, "shards", 0, "estimate for so many shards; 0: one or more for each node")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if err := f.check(); err != nil {
			return err
		}
		f.load.Async = f.durability == "async"
		machine := sizing.Machine{
			Capacity:    sizing.Usage{Cores: float64(f.cores), DiskWrites: float64(f.diskSpeed), DiskSpace: float64(f.diskSpace), NetworkBytes: f.gigabits * gigabit},
			Utilization: float64(f.utilization) / 100, ProcessorFactor: f.processorFactor,
		}
		var plan sizing.Plan
		if f.nodes > 0 {
			plan = machine.PlanFor(f.load, f.nodes, f.shards)
		} else if plan, err = machine.Smallest(f.load, f.shards); err != nil {
			return err
		}
		if err := cli.Print(cmd, *output, plan, sizingGrid(plan, machine.Capacity)); err != nil || *output != cli.FormatTable {
			return err
		}
		cli.DoneLines(cmd, describePlan(plan))
		return nil
	}
	return cmd
}

// gigabit is in bytes.
const gigabit = 1e9 / 8

func (f *sizingFlags) check() error {
	const most = 1e18 // it excludes infinity
	for _, r := range []struct {
		flag             string
		value, low, high float64
	}{
		{"rate", f.load.Rate, 1, 1e12}, {"size", float64(f.load.BodyBytes), 1, most}, {"batch", float64(f.load.Batch), 1, most},
		{"groups", float64(f.load.Groups), 0, most}, {"retention", f.load.Retention.Seconds(), 1, most}, {"compression", f.load.Compression, 1, 1000},
		{"cores", float64(f.cores), 1, most}, {"disk-size", float64(f.diskSpace), 1, most}, {"disk-speed", float64(f.diskSpeed), 1, most},
		{"network", f.gigabits, 0.001, 1e6}, {"utilization", float64(f.utilization), 1, 100}, {"processor-factor", f.processorFactor, 0.001, 1000},
		{"nodes", float64(f.nodes), 0, placement.MaxShards}, {"shards", float64(f.shards), 0, placement.MaxShards},
	} {
		switch {
		case r.value >= r.low && r.value <= r.high:
		case r.high == most:
			return cli.Usagef("--%s has to be at least %g", r.flag, r.low)
		default:
			return cli.Usagef("give --%s a number from %g to %s", r.flag, r.low, cli.Thousands(r.high))
		}
	}
	if f.durability != "sync" && f.durability != "async" {
		return cli.Usagef("--durability is %.40q, and has to be sync or async", f.durability)
	}
	return nil
}

func sizingGrid(p sizing.Plan, capacity sizing.Usage) cli.Grid {
	g := cli.Grid{Header: []any{"RESOURCE", "CLUSTER", "EACH NODE", "OF A NODE"}}
	add := func(name string, cluster, node, has float64, text func(float64) string) {
		g.Add(name, text(cluster), text(node), fmt.Sprintf("%.0f %%", 100*node/has))
	}
	size := func(bytes float64) string { return cli.Size(int64(min(bytes, 1<<62))) }
	add("processor time", p.Cluster.Cores, p.Node.Cores, capacity.Cores, func(cores float64) string { return fmt.Sprintf("%.1f cores", cores) })
	add("disk writes", p.Cluster.DiskWrites, p.Node.DiskWrites, capacity.DiskWrites, func(bytes float64) string { return size(bytes) + "/s" })
	add("disk space", p.Cluster.DiskSpace, p.Node.DiskSpace, capacity.DiskSpace, size)
	add("network", p.Cluster.NetworkBytes, p.Node.NetworkBytes, capacity.NetworkBytes, func(bytes float64) string { return fmt.Sprintf("%.2f Gbit/s", bytes/gigabit) })
	return g
}

func describePlan(p sizing.Plan) string {
	text := fmt.Sprintf("the load fits on %s with %s; %s is the first limit", cli.Counted(p.Nodes, "node"), cli.Counted(p.Shards, "shard"), p.Limit)
	if !p.Fits {
		text = fmt.Sprintf("the load does not fit on %s with %s, because of %s", cli.Counted(p.Nodes, "node"), cli.Counted(p.Shards, "shard"), p.Limit)
	}
	if p.Nodes > sizing.SimulatedNodes {
		text += fmt.Sprintf("\nno cluster of more than %d nodes has been tested: take larger nodes, or several clusters", sizing.SimulatedNodes)
	}
	return text + "\nthese figures are modelled, not measured"
}
