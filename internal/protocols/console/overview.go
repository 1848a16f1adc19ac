package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/message"
)

func (v *view) overview() (*ui.Page, error) {
	firing, err := v.firingAlarms()
	if err != nil {
		return nil, err
	}
	all := &v.sample.Totals
	tiles := ui.Tiles{
		v.tile("Messages in", history.In, "", all.InRate, kit.Rate),
		v.tile("Messages out", history.Out, "", all.OutRate, kit.Rate),
		v.tile("Lag", history.Lag, "", float64(all.Lag), kit.Amount),
		v.tile("Dead letters", history.DeadLetters, "", float64(all.DeadLetters), kit.Amount),
		v.tile("Connections", history.Connections, "", float64(all.Connections), kit.Amount),
		v.tile("Disk used", history.DiskUse, "", all.DiskUse, kit.Percent),
	}
	for i, address := range []string{"topics?sort=in", "groups?sort=out", "groups?sort=lag", "dead-letters", "clients", "nodes"} {
		tiles[i].URL = root + address
		if v.sample.At.IsZero() { // a new leader has not measured yet, and 0 would be wrong
			tiles[i].Value = "…"
		}
	}
	p := &ui.Page{Title: v.T("Overview"), Refresh: kit.Refresh}
	return p.Add(v.health(firing), v.restoredNotice(), v.importNotice(), tiles,
		ui.Columns{
			v.Card("Groups furthest behind", v.furthestBehind()).With(v.Link("All groups", kit.With(at("groups"), "sort", "age"))),
			v.Card("Busiest topics", v.busiest()).With(v.Link("All topics", kit.With(at("topics"), "sort", "in"))),
		},
		ui.Columns{
			v.firingCard(firing),
			v.recentChanges("Recent changes", "", ""),
		}), nil
}

// health returns a one-sentence notice about the most severe current problem.
func (v *view) health(firing firingAlarms) ui.Notice {
	nodes := []ui.Link{v.Link("Look at the nodes", at("nodes"))}
	full := slices.IndexFunc(v.sample.Replicas, func(r sample.Replica) bool { return r.DiskFull != "" })
	switch {
	case len(v.sample.Missing) > 0:
		return ui.Notice{Tone: ui.Bad, Title: v.T("These shards did not answer: %s", strings.Join(v.sample.Missing, ", ")), Actions: nodes}
	case len(v.sample.Down) > 0:
		down := strings.Join(slices.Sorted(maps.Keys(v.sample.Down)), ", ")
		return ui.Notice{Tone: ui.Bad, Title: v.T("These nodes did not answer: %s", down), Actions: nodes}
	case full >= 0:
		return ui.Notice{Tone: ui.Bad, Title: v.T("A disk takes no more messages."), Text: v.sample.Replicas[full].DiskFull, Actions: nodes}
	case firing.total > 0:
		worst := &firing.worst[0]
		return ui.Notice{
			Tone: alarmTone(worst), Title: v.Counted(int64(firing.total), "%s alarm needs attention.", "%s alarms need attention."),
			Text: v.alarmTitle(worst), Actions: []ui.Link{v.Link("See cause and remedy", at("alarms", worst.ID))},
		}
	case firing.silenced > 0:
		return ui.Notice{
			Tone: ui.Neutral, Title: v.T("No alarm needs attention."),
			Text: v.Counted(int64(firing.silenced), "%s alarm is firing, but silenced.", "%s alarms are firing, but silenced."),
		}
	case v.sample.At.IsZero():
		return ui.Notice{Tone: ui.Neutral, Title: v.T("The first measurement is under way.")}
	}
	return ui.Notice{Tone: ui.Good, Title: v.T("All is well: every node answers, and no alarm is firing."), Text: v.T("Measured %s.", v.Relative(v.sample.At))}
}

// top picks the few items with the highest positive values. It leaves out what has been deleted since the sample.
func top[T any](items []T, value func(*T) float64, exists func(*T) bool) (best []*T) {
	for i := range items {
		x, index := value(&items[i]), len(best)
		for index > 0 && value(best[index-1]) < x {
			index--
		}
		if x > 0 && index < kit.FewRows && exists(&items[i]) {
			best = kit.Head(slices.Insert(best, index, &items[i]), kit.FewRows)
		}
	}
	return best
}

func (v *view) furthestBehind() *ui.Table {
	t := v.Table("Group", "Lag", "Oldest waiting")
	t.Empty = v.Empty("No group is behind.", "")
	lagAge := func(g *sample.Group) float64 { return g.LagAge.Seconds() + float64(min(g.Lag, 1)) }
	for _, g := range top(v.sample.Groups, lagAge, func(g *sample.Group) bool { return v.Manage.HasGroup(g.Name) }) {
		t.Add(v.markedGroup(g.Name), v.trend(history.GroupLag, g.Name, float64(g.Lag), kit.Amount), v.oldestWaiting(g))
	}
	return t
}

func (v *view) busiest() *ui.Table {
	t := v.Table("Topic", "Messages in", "Messages out")
	t.Empty = v.Empty("Nothing is being sent right now.", sendCommand("Greetings"))
	inRate := func(s *sample.Topic) float64 {
		if s.InRate == 0 || message.IsSystemTopic(s.Name) || strings.HasPrefix(s.Name, "%") { // retries and dead letters
			return 0
		}
		return s.InRate
	}
	for _, s := range top(v.sample.Topics, inRate, func(s *sample.Topic) bool { return v.Manage.HasTopic(s.Name) }) {
		t.Add(topicLink(s.Name), v.trend(history.TopicIn, s.Name, s.InRate, kit.Rate), v.trend(history.TopicOut, s.Name, s.OutRate, kit.Rate))
	}
	return t
}
