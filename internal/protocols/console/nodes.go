package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (v *view) nodes() (*ui.Page, error) {
	all := &v.sample.Totals
	p := v.LivePage("Nodes", "The servers, their logs and their disks.").Add(v.missing(v.sample.Missing), ui.Tiles{
		v.tile("Log size", history.LogBytes, "", float64(all.LogBytes), kit.Size),
		v.tile("Data in", history.InBytes, "", all.InByteRate, kit.Throughput),
		v.tile("Disk used", history.DiskUse, "", all.DiskUse, kit.Percent),
		v.tile("Connections", history.Connections, "", float64(all.Connections), kit.Amount),
	})
	p.Add(v.sites()...)
	for _, node := range slices.Sorted(maps.Keys(v.sample.Down)) {
		p.Add(ui.Notice{
			Tone: ui.Bad, Title: v.T("These nodes did not answer: %s", node), Text: v.sample.Down[node],
			Facts: ui.Facts{v.Fact("Next step", kit.Mono("metaq cluster status"))},
		})
	}
	p.Add(v.restoredNotice(), v.imports(), v.removals(), v.spools(), v.takeovers(), v.Card("Replicas", v.replicas()), v.backups())
	return p.Add(v.Card("Settings", v.Filters(v.Field("Name", "q", "")), v.settings())), nil
}

func (v *view) replicas() *ui.Table {
	t := v.Table("Node", "Shard", "State", "Log size", "Behind", "Slow syncs", "Disk free", "Disk used")
	t.Empty = v.Empty("The first measurement is under way.", "")
	for _, r := range kit.Paged(v.Kit, t, "page", kit.CardRows, v.sample.Replicas) {
		subject, role := history.Replica(r.Node, r.Shard), v.T("Follower")
		if r.Leads {
			role = v.T("Leader")
		}
		t.Add(kit.Mono(r.Node), kit.Text(r.Shard).Noting(role), v.replicaState(&r), v.trend(history.ReplicaLogBytes, subject, float64(r.LogBytes), kit.Size),
			v.trend(history.ReplicaBehind, subject, float64(r.Behind), kit.Size), v.trend(history.ReplicaSync, subject, r.Sync.Seconds(), kit.Milliseconds),
			v.trend(history.ReplicaDiskFree, subject, float64(r.DiskFree), kit.Size), v.trend(history.ReplicaDiskUse, subject, r.DiskUse, kit.Percent))
	}
	return t
}

func (v *view) replicaState(r *sample.Replica) ui.Cell {
	switch {
	case r.Failure != "":
		return v.Badge(ui.Bad, "Replica failed").Noting(r.Failure)
	case r.Hangs != "":
		return v.Badge(ui.Bad, "Disk hangs").Noting(r.Hangs)
	case r.DiskFull != "":
		return v.Badge(ui.Bad, "Disk full").Noting(r.DiskFull)
	case r.DamagedBytes > 0 || r.Unreadable > 0:
		return v.Badge(ui.Bad, "Damaged data")
	case r.Behind > 0:
		return v.Badge(ui.Warn, "Catching up")
	}
	return v.Badge(ui.Good, "Healthy")
}

// settings lists those that are not at their defaults, or those that are searched for.
func (v *view) settings() ui.Block {
	all, err := v.Manage.Settings(v.ctx, v.caller)
	if err != nil {
		return v.trouble(err)
	}
	q := strings.ToLower(v.Param("q"))
	all = slices.DeleteFunc(all, func(s manage.Setting) bool {
		unchanged := strings.HasPrefix(s.Source, "default") || s.Source == "fixed"
		return q == "" && unchanged || !strings.Contains(strings.ToLower(s.Name), q)
	})
	t := v.Table("Setting", "Value", "Source")
	t.Empty = v.Empty("All settings are at their defaults.", "", "q")
	for _, s := range kit.Paged(v.Kit, t, "settings", kit.CardRows, all) {
		t.Add(kit.Mono(s.Name), kit.Mono(s.Value), kit.Text(s.Source))
	}
	if q == "" {
		t.Summary += " " + v.T("Search to see those that are at their defaults.")
	}
	return t
}
