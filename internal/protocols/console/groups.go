package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (v *view) groups() (*ui.Page, error) {
	list, err := v.chosenGroups()
	if err != nil {
		return nil, err
	}
	t := v.Table("Group", "Lag", "Oldest waiting", "Messages out", "Members", "Dead letters", "Owner")
	t.Empty = v.Empty("There are no groups yet. Start a consumer, or create its group first.", "metaq group create billing", "q", "show")
	list = kit.Sorted(v.Kit, t, list, []kit.Order[*sample.Group]{
		{Name: "name", Value: nil},
		{Name: "lag", Value: func(g *sample.Group) float64 { return float64(g.Lag) }},
		{Name: "age", Value: func(g *sample.Group) float64 { return g.LagAge.Seconds() }},
		{Name: "out", Value: func(g *sample.Group) float64 { return g.OutRate }},
		{Name: "members", Value: func(g *sample.Group) float64 { return float64(g.Members) }},
		{Name: "dead", Value: func(g *sample.Group) float64 { return float64(g.DeadLetters) }},
	})
	for _, g := range kit.Paged(v.Kit, t, "page", kit.PageRows, list) {
		members, dead, owner := kit.Number(g.Members), kit.Number(g.DeadLetters), kit.Text(v.Approval.Owner(approval.Group, g.Name))
		if v.sample.Group(g.Name) == nil {
			t.Add(groupLink(g.Name).WithNote(v.T("Not measured yet")), kit.Figure(""), kit.Figure(""), kit.Figure(""), kit.Figure(""), kit.Figure(""), owner)
			continue
		}
		if g.Members == 0 && g.Lag > 0 {
			members.Tone = ui.Warn
		}
		if g.DeadLetters > 0 {
			dead.Tone, dead.URL = ui.Bad, at("dead-letters", g.Name)
		}
		t.Add(v.markedGroup(g.Name), v.trend(history.GroupLag, g.Name, float64(g.Lag), kit.Amount), v.oldestWaiting(g),
			v.trend(history.GroupOut, g.Name, g.OutRate, kit.Rate), members, dead, owner)
	}
	p := v.LivePage("Groups", "Who consumes, and how far behind they are.")
	p.Actions = []ui.Link{v.createButton(approval.Group, "Create group")}
	show := v.Choice("Show", "show", "", v.Option("All", ""), v.Option("Behind", "behind"), v.Option("Without members", "offline"), v.Option("Mine", "mine"))
	return p.Add(v.missing(v.sample.Missing), kit.Panel(v.Filters(v.Field("Name", "q", ""), show, v.Hidden("sort")), t)), nil
}

// markedGroup links to a group, and says if it is held.
func (v *view) markedGroup(name string) ui.Cell {
	if v.Manage.IsHeld(name) {
		return groupLink(name).WithNote(v.T("Delivery held"))
	}
	return groupLink(name)
}

// oldestWaiting returns a cell with the age of a group's oldest waiting message, highlighted if the message may be stuck.
func (v *view) oldestWaiting(g *sample.Group) ui.Cell {
	c := v.trend(history.GroupLagAge, g.Name, g.LagAge.Seconds(), v.Duration)
	if g.LagAge >= hangAge {
		c.Tone = ui.Warn
	}
	return c
}

// chosenGroups are the groups that exist now and pass the filters, with their last measurements.
func (v *view) chosenGroups() (list []*sample.Group, err error) {
	all, err := v.Manage.Names(v.ctx, v.caller)
	show := v.Param("show")
	for _, name := range kit.Containing(all.Groups, names.StoredGroup(v.Param("q"))) {
		g := v.sample.Group(name)
		if g == nil {
			g = &sample.Group{Name: name}
		}
		if show == "behind" && g.Lag == 0 || show == "offline" && g.Members > 0 || show == "mine" && !v.owns(approval.Group, name) {
			continue
		}
		list = append(list, g)
	}
	return list, err
}

func (v *view) group() (*ui.Page, error) {
	g, err := v.Manage.Group(v.ctx, v.caller, v.name())
	if err != nil {
		return nil, err
	}
	p := v.titled(&ui.Page{Parent: v.Link("Groups", at("groups")), Refresh: kit.Refresh}, "group", g.Name)
	p.Actions = []ui.Link{v.button(admission.ChangeOffsets, "", "Reset offsets", at("groups", g.Name, "reset"))}
	config := ui.Facts{v.Fact("Owner", v.owner(approval.Group, g.Name)), v.Fact("May consume", v.YesNo(g.Config.Consume))}
	if !g.Kafka {
		config = append(config,
			v.Fact("May broadcast", v.YesNo(g.Config.Broadcast)), v.Fact("Ordered", v.YesNo(g.Config.Orderly)), v.Fact("Retry limit", kit.Number(g.Config.RetryMax)))
	}
	config = append(config, v.Properties(g.Config.Attributes)...)
	notice, breaker := v.breaker(g.Name)
	return p.Add(v.missing(g.Missing), v.queueNotice(g.Name), v.groupAlarms(g.Name), notice, v.lagCause(&g), v.ineffectiveSettings(&g), v.stuckMessagesBlock(&g, ""), v.groupTiles(&g),
		v.broadcastCard(&g), v.queuesCard(&g), v.Card("Members", v.members(&g)), breaker, v.configuration("group", g.Name, config)), nil
}

func (v *view) members(g *manage.Group) *ui.Table {
	t := v.clientTable()
	t.Empty = v.Empty("The group has no members. Consumers over HTTP, and Kafka's that assign partitions themselves, are never listed.", "metaq group members "+quoted(names.ShownGroup(g.Name)))
	v.addClients(t, kit.Paged(v.Kit, t, "members", kit.CardRows, g.Clients))
	if len(g.Clients) == manage.MaxLimit && g.Members > len(g.Clients) {
		t.Summary += " " + v.LeftOut(g.Members-len(g.Clients))
		t.Pages = append(t.Pages, v.Link("All members", kit.With(at("clients"), "kind", "consumer", "group", g.Name)))
	}
	return t
}

func (v *view) groupTiles(g *manage.Group) ui.Tiles {
	s := cmp.Or(v.sample.Group(g.Name), &sample.Group{})
	if g.Kafka {
		return v.kafkaTiles(g, s)
	}
	dead := v.tile("Dead letters", history.GroupDeadLetters, g.Name, float64(g.DeadLetters), kit.Amount)
	dead.URL = at("dead-letters", g.Name)
	tiles := ui.Tiles{
		v.tile("Lag", history.GroupLag, g.Name, float64(g.Lag), kit.Amount),
		v.tile("Oldest waiting", history.GroupLagAge, g.Name, float64(g.LagMillis)/1000, v.Duration),
		v.tile("Messages out", history.GroupOut, g.Name, s.OutRate, kit.Rate),
	}
	if !slices.ContainsFunc(g.Clients, isBroadcaster) { // broadcast members acknowledge nothing for the group
		tiles = append(tiles, v.tile("Acknowledged", history.GroupDone, g.Name, s.DoneRate, kit.Rate))
	}
	return append(tiles,
		v.tile("Retries", history.GroupRetries, g.Name, s.RetryRate, kit.Rate),
		v.tile("Members", history.GroupMembers, g.Name, float64(g.Members), kit.Amount),
		dead,
	)
}

func oldestFirst(queues []manage.Progress) []manage.Progress {
	return kit.HighestFirst(queues, func(q manage.Progress) float64 { return float64(q.LagMillis) })
}

// offsetLink leads to the message at a group's offset. It is empty without an offset.
func offsetLink(q *manage.Progress) ui.Cell {
	if q.Offset < 0 {
		return kit.Figure("")
	}
	return kit.Number(q.Offset).To(queueAt(q.Topic, q.Shard, q.Queue, kit.Digits(q.Offset)))
}

func (v *view) queuesCard(g *manage.Group) ui.Block {
	if g.Kafka {
		return v.partitionsCard(g, g.Queues)
	}
	t := v.Table("Topic", "Queue", "Member", "Offset", "In flight", "Lag", "Oldest waiting", "Lost to retention")
	t.Empty = v.Empty("This group has not consumed anything yet.", subscribeCommand(g.Name, "orders"))
	for _, q := range kit.Paged(v.Kit, t, "queues", kit.CardRows, oldestFirst(g.Queues)) {
		t.Add(topicLink(q.Topic), kit.Text(queueName(q.Shard, q.Queue)), kit.Mono(q.Client).To(v.clientAt(g.Name, q.Client)), offsetLink(&q),
			kit.Number(q.InFlight), kit.Number(q.Lag), v.Age(q.LagMillis), kit.Number(q.Lost))
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.LeftOut(g.QueuesOmitted))
	return v.Card("Queues", t)
}

func (v *view) retryField(preset int32) ui.Field {
	return v.NumberField("Retry limit", "retries", int64(preset)).WithHint(v.T("After so many retries a message becomes a dead letter."))
}

func (v *view) orderedField(preset bool) ui.Field {
	return v.Toggle("Ordered", "ordered", preset).WithHint(v.T("gRPC consumers get each message group in order (FIFO)."))
}

func (v *view) createGroup() (*action, error) {
	name, change := names.StoredGroup(v.Param("name")), manage.GroupChange{Orderly: v.Flag("ordered"), RetryMax: v.Optional("retries")}
	return &action{
		title: v.T("Create group"), back: at("groups"), then: at("groups", name),
		effect: v.T("Creates a consumer group. Its consumers choose their topics when they connect."), undo: v.T("Delete the group."),
		fields: []ui.Field{v.Field("Name", "name", "").Needed(), v.orderedField(false), v.retryField(16)},
		do:     func() error { return errorOf(v.Manage.CreateGroup(v.ctx, v.caller, name, change)) },
	}, nil
}

func (v *view) editGroup() (*action, error) {
	g, err := v.Manage.Group(v.ctx, v.caller, v.name())
	change := manage.GroupChange{
		Consume: v.Flag("consume"), Broadcast: v.Flag("broadcast"), Orderly: v.Flag("ordered"),
		RetryMax: v.Optional("retries"), Attributes: v.Pairs("attributes", g.Config.Attributes),
	}
	return &action{
		title: v.T("Change group"), subject: v.shownName(), back: at("groups", g.Name),
		effect: v.T("Changes the group at once. While it may not consume, its messages wait."), undo: v.T("Enter the old values again. The history shows them."),
		preview: []ui.Block{v.caveatNotice(g.Caveats.Hold, g.Caveats.Retries, g.Caveats.Breaker)},
		fields: []ui.Field{
			v.Toggle("May consume", "consume", g.Config.Consume), v.Toggle("May broadcast", "broadcast", g.Config.Broadcast),
			v.orderedField(g.Config.Orderly), v.retryField(g.Config.RetryMax), v.PairsField("Attributes", "attributes", g.Config.Attributes),
		},
		do: func() error { return errorOf(v.Manage.UpdateGroup(v.ctx, v.caller, g.Name, change)) },
	}, err
}

func (v *view) deleteGroup() (*action, error) {
	g, err := v.Manage.Group(v.ctx, v.caller, v.name())
	return v.confirmByName(&action{
		title: v.T("Delete group"), subject: v.shownName(), back: at("groups", g.Name), then: at("groups"), preview: []ui.Block{v.missing(g.Missing)},
		effect: v.T("Deletes the group and its offsets. Messages and dead letters stay. Connected members: %s.", kit.Count(g.Members)),
		undo:   v.T("Create the group again, and reset its offsets to the time at which it had stopped."),
		do:     func() error { return v.Manage.DeleteGroup(v.ctx, v.caller, g.Name, manage.GroupDeletion{}) },
	}), err
}
