package console

import (
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
)

func (v *view) nodes() (*ui.Page, error) {
	status, err := v.Topology.Cluster(v.ctx, v.caller)
	if err != nil {
		return nil, err
	}
	all := &v.sample.Totals
	return v.LivePage("Nodes", "The servers, their logs and their disks.").Add(
		v.missing(v.sample.Missing), v.tolerance(&status), v.Card("Nodes", v.nodeTable(&status)),
		v.restoredNotice(), v.imports(), v.removals(), v.spools(), v.takeovers(), v.repairs(&status),
		ui.Tiles{
			v.tile("Log size", history.LogBytes, "", float64(all.LogBytes), kit.Size),
			v.tile("Data in", history.InBytes, "", all.InByteRate, kit.Throughput),
			v.tile("Disk used", history.DiskUse, "", all.DiskUse, kit.Percent),
			v.tile("Connections", history.Connections, "", float64(all.Connections), kit.Amount),
		},
	).Add(v.sites(&status)...).Add(v.Card("Replicas", v.replicas(&status)), v.backups()), nil
}

// tolerance shows which further failures the cluster can survive.
func (v *view) tolerance(status *health.Status) ui.Block {
	var down []string
	for _, n := range status.Nodes {
		if !n.Up {
			down = append(down, n.Address)
		}
	}
	notice := ui.Notice{Tone: ui.Good}
	switch {
	case len(status.Nodes) == 0:
		return ui.Notice{Tone: ui.Neutral, Title: v.T("This is a single server, so it survives no failure.")}
	case status.Survives < 0:
		notice.Tone, notice.Title = ui.Bad, v.T("A shard has lost its majority, and takes no messages.")
	case len(status.Shards) > 0 && status.Shards[0].Survives == 0: // the control shard
		notice.Tone, notice.Title = ui.Warn, v.T("If one more node fails, the cluster stops serving.")
	case status.Survives == 0:
		notice.Tone, notice.Title = ui.Warn, v.T("If one more node fails, a shard may stop.")
	default:
		notice.Title = v.Counted(int64(status.Survives), "The cluster survives the failure of %s more node.", "The cluster survives the failure of %s more nodes.")
	}
	if down != nil {
		notice.Tone, notice.Text = ui.Bad, v.T("These nodes did not answer: %s", strings.Join(down, ", "))
		notice.Facts = ui.Facts{v.Fact("Next step", kit.Prose(v.T("Start the node again. If it is lost, start another one and run `metaq cluster replace`.")))}
	}
	return notice
}

// nodeTable has a row for each member, those with a problem first.
func (v *view) nodeTable(status *health.Status) *ui.Table {
	t := v.Table("Node", "State", "Leads", "Zone", "Version", "Memory", "Processor", "Open files", "Links")
	nodes := kit.HighestFirst(status.Nodes, func(n health.NodeStatus) float64 {
		return map[bool]float64{false: 1}[n.Up] + urgencies[v.nodeState(status, n).Tone]
	})
	if len(nodes) == 0 && len(v.sample.Replicas) > 0 { // a single server goes by the name of its shard
		nodes = []health.NodeStatus{{Up: true, Version: v.Version}}
		nodes[0].Address = v.sample.Replicas[0].Node
	}
	t.Empty = v.Empty("The first measurement is under way.", "")
	for _, n := range kit.Paged(v.Kit, t, "nodes", kit.CardRows, nodes) {
		var leads []string
		for _, shard := range status.Shards {
			if shard.Leader == n.Address {
				leads = append(leads, shard.Name)
			}
		}
		if len(status.Shards) > placement.FewShards && len(leads) > 1 {
			leads = []string{v.T("%s shards", kit.Digits(len(leads)))}
		}
		var memory, processor, files, links string
		if used, known := v.sample.Usage[n.Address]; known && n.Up {
			memory, processor, files = kit.Size(float64(used.Memory)), kit.Percent(used.Processors), kit.Count(used.Files)+" / "+kit.Count(used.MaxFiles)
		}
		if n.Up && len(nodes) > 1 {
			links = v.Named(linkKinds, strconv.FormatBool(n.Encrypted))
		}
		t.Add(kit.Mono(n.Address), v.nodeState(status, n), kit.Text(strings.Join(leads, ", ")), kit.Text(n.Zone).WithNote(n.Region), kit.Text(n.Version),
			kit.Figure(memory), kit.Figure(processor), kit.Figure(files), kit.Text(links))
	}
	return t
}

// urgencies ranks states, to sort table rows with problems first.
var urgencies = map[ui.Tone]float64{ui.Bad: 2, ui.Warn: 1}

// linkKinds has the display texts for encrypted and unencrypted links between nodes.
var linkKinds = map[string]kit.Phrase{"true": "Encrypted", "false": "Plain text"}

// nodeState is the worst state of a node's replicas.
func (v *view) nodeState(status *health.Status, n health.NodeStatus) ui.Cell {
	for _, shard := range status.Shards {
		for _, replica := range shard.Nodes {
			if replica.Address == n.Address {
				n.Failed, n.CatchingUp = n.Failed || replica.Failed, n.CatchingUp || replica.CatchingUp
				n.DamagedBytes, n.LostBytes = n.DamagedBytes+replica.DamagedBytes, n.LostBytes+replica.LostBytes
			}
		}
	}
	switch {
	case !n.Up && n.Rebuilt:
		return v.Badge(ui.Bad, "Down").WithNote(v.T("Its replicas were rebuilt on other nodes"))
	case !n.Up:
		return v.Badge(ui.Bad, "Down").WithNote(v.problem(n.Problem))
	case n.Failed:
		return v.Badge(ui.Bad, "Replica failed")
	case n.CutOff:
		return v.Badge(ui.Bad, "Link broken").WithNote(n.Problem)
	case n.LostBytes > 0:
		return v.Badge(ui.Bad, "Damaged data")
	case n.DamagedBytes > 0:
		return v.Badge(ui.Warn, "Repair waits")
	case n.CatchingUp:
		return v.Badge(ui.Warn, "Catching up")
	case n.Leaving:
		return v.Badge(ui.Warn, "Leaving")
	}
	return v.Badge(ui.Good, "Up")
}

// problem translates the usual cause of a node that is down.
func (v *view) problem(text string) string {
	if strings.Contains(text, "connection refused") {
		return v.T("Its port refuses connections")
	}
	return text
}

// listedReplica is a replica with its state. An absent replica has no measurements.
type listedReplica struct {
	sample.Replica
	state  ui.Cell
	absent bool
}

// listReplicas adds the replicas of the nodes that are down to those that were measured. Those with a problem come first.
func (v *view) listReplicas(status *health.Status) (list []listedReplica) {
	down := map[string]bool{}
	for _, n := range status.Nodes {
		_, silent := v.sample.Down[n.Address]
		down[n.Address] = silent || !n.Up
	}
	for _, shard := range status.Shards {
		for _, n := range shard.Nodes {
			if down[n.Address] {
				list = append(list, listedReplica{sample.Replica{Node: n.Address, Shard: shard.Name}, v.Badge(ui.Bad, "Down"), true})
			}
		}
	}
	for _, r := range v.sample.Replicas {
		if !down[r.Node] { // the sample may be older than the failure
			list = append(list, listedReplica{r, v.replicaState(&r), false})
		}
	}
	return kit.HighestFirst(list, func(r listedReplica) float64 { return map[ui.Tone]float64{ui.Bad: 1}[r.state.Tone] })
}

func (v *view) replicas(status *health.Status) *ui.Table {
	t := v.Table("Node", "Shard", "State", "Log size", "Behind", "Slow syncs", "Disk free", "Disk used")
	t.Empty = v.Empty("The first measurement is under way.", "")
	for _, r := range kit.Paged(v.Kit, t, "page", kit.CardRows, v.listReplicas(status)) {
		none := kit.Figure("")
		if r.absent {
			t.Add(kit.Mono(r.Node), kit.Text(r.Shard), r.state, none, none, none, none, none)
			continue
		}
		subject, role := history.Replica(r.Node, r.Shard), v.T("Follower")
		if r.Leads {
			role = v.T("Leader")
		}
		t.Add(kit.Mono(r.Node), kit.Text(r.Shard).WithNote(role), r.state, v.trend(history.ReplicaLogBytes, subject, float64(r.LogBytes), kit.Size),
			v.trend(history.ReplicaBehind, subject, float64(r.Behind), kit.Size), v.trend(history.ReplicaSync, subject, r.Sync.Seconds(), kit.Milliseconds),
			v.trend(history.ReplicaDiskFree, subject, float64(r.DiskFree), kit.Size), v.trend(history.ReplicaDiskUse, subject, r.DiskUse, kit.Percent))
	}
	return t
}

func (v *view) replicaState(r *sample.Replica) ui.Cell {
	switch {
	case r.Failure != "":
		return v.Badge(ui.Bad, "Replica failed").WithNote(r.Failure)
	case r.Hangs != "":
		return v.Badge(ui.Bad, "Disk hangs").WithNote(r.Hangs)
	case r.DiskFull != "":
		return v.Badge(ui.Bad, "Disk full").WithNote(r.DiskFull)
	case r.DamagedBytes > 0 || r.Unreadable > 0:
		return v.Badge(ui.Bad, "Damaged data")
	case r.RepairingBytes > 0:
		return v.Badge(ui.Warn, "Repair waits")
	case r.Behind > 0:
		return v.Badge(ui.Warn, "Catching up")
	}
	return v.Badge(ui.Good, "Healthy")
}
