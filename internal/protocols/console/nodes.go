package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/operations/history"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/operations/sample"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

func (v *view) nodes() (*ui.Page, error) {
	all := &v.sample.Totals
	p := v.livePage("Nodes", "The servers, their logs and their disks.").Add(v.missing(v.sample.Missing), ui.Tiles{
		v.tile("Log size", history.LogBytes, "", float64(all.LogBytes), size),
		v.tile("Data in", history.InBytes, "", all.InByteRate, throughput),
		v.tile("Disk used", history.DiskUse, "", all.DiskUse, percent),
		v.tile("Connections", history.Connections, "", float64(all.Connections), amount),
	})
	for _, node := range slices.Sorted(maps.Keys(v.sample.Down)) {
		p.Add(ui.Notice{
			Tone: ui.Bad, Title: v.T("These nodes did not answer: %s", node), Text: v.sample.Down[node],
			Facts: ui.Facts{v.fact("Next step", mono("metaq cluster status"))},
		})
	}
	return p.Add(v.imports(), v.card("Replicas", v.replicas()), v.card("Settings", v.filters(v.field("Name", "q", "")), v.settings())), nil
}

func (v *view) replicas() *ui.Table {
	t := v.table("Node", "Shard", "State", "Log size", "Behind", "Slow syncs", "Disk free", "Disk used")
	t.Empty = v.empty("The first measurement is under way.", "")
	for _, r := range paged(v, t, "page", cardRows, v.sample.Replicas) {
		subject, role := history.Replica(r.Node, r.Shard), v.T("Follower")
		if r.Leads {
			role = v.T("Leader")
		}
		t.Add(mono(r.Node), text(r.Shard).Noting(role), v.replicaState(&r), v.trend(history.ReplicaLogBytes, subject, float64(r.LogBytes), size),
			v.trend(history.ReplicaBehind, subject, float64(r.Behind), size), v.trend(history.ReplicaSync, subject, r.Sync.Seconds(), milliseconds),
			v.trend(history.ReplicaDiskFree, subject, float64(r.DiskFree), size), v.trend(history.ReplicaDiskUse, subject, r.DiskUse, percent))
	}
	return t
}

func (v *view) replicaState(r *sample.Replica) ui.Cell {
	switch {
	case r.Failure != "":
		return v.badge(ui.Bad, "Replica failed").Noting(r.Failure)
	case r.Hangs != "":
		return v.badge(ui.Bad, "Disk hangs").Noting(r.Hangs)
	case r.DiskFull != "":
		return v.badge(ui.Bad, "Disk full").Noting(r.DiskFull)
	case r.DamagedBytes > 0 || r.Unreadable > 0:
		return v.badge(ui.Bad, "Damaged data")
	case r.Behind > 0:
		return v.badge(ui.Warn, "Catching up")
	}
	return v.badge(ui.Good, "Healthy")
}

// settings lists those that are not at their defaults, or those that are searched for.
func (v *view) settings() ui.Block {
	all, err := v.Manage.Settings(v.ctx, v.caller)
	if err != nil {
		return v.trouble(err)
	}
	q := strings.ToLower(v.param("q"))
	all = slices.DeleteFunc(all, func(s manage.Setting) bool {
		unchanged := strings.HasPrefix(s.Source, "default") || s.Source == "fixed"
		return q == "" && unchanged || !strings.Contains(strings.ToLower(s.Name), q)
	})
	t := v.table("Setting", "Value", "Source")
	t.Empty = v.empty("All settings are at their defaults.", "", "q")
	for _, s := range paged(v, t, "settings", cardRows, all) {
		t.Add(mono(s.Name), mono(s.Value), text(s.Source))
	}
	if q == "" {
		t.Summary += " " + v.T("Search to see those that are at their defaults.")
	}
	return t
}
