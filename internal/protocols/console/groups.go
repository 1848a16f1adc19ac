package console

import (
	"cmp"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/approval"
	"github.com/metaqio/metaq/internal/operations/history"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/operations/sample"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

func (v *view) groups() (*ui.Page, error) {
	list, err := v.chosenGroups()
	if err != nil {
		return nil, err
	}
	t := v.table("Group", "Lag", "Oldest waiting", "Messages out", "Members", "Dead letters", "Owner")
	t.Empty = v.empty("There are no groups yet. Start a consumer, or create its group first.", "metaq group create billing", "q", "show")
	list = sorted(v, t, list, []order[*sample.Group]{
		{"name", nil},
		{"lag", func(g *sample.Group) float64 { return float64(g.Lag) }},
		{"age", func(g *sample.Group) float64 { return g.LagAge.Seconds() }},
		{"out", func(g *sample.Group) float64 { return g.OutRate }},
		{"members", func(g *sample.Group) float64 { return float64(g.Members) }},
		{"dead", func(g *sample.Group) float64 { return float64(g.DeadLetters) }},
	})
	for _, g := range paged(v, t, "page", pageRows, list) {
		members, dead, owner := number(g.Members), number(g.DeadLetters), text(v.Approval.Owner(approval.Group, g.Name))
		if v.sample.Group(g.Name) == nil {
			t.Add(groupLink(g.Name).Noting(v.T("Not measured yet")), figure(""), figure(""), figure(""), figure(""), figure(""), owner)
			continue
		}
		if g.Members == 0 && g.Lag > 0 {
			members.Tone = ui.Warn
		}
		if g.DeadLetters > 0 {
			dead.Tone, dead.URL = ui.Bad, at("dead-letters", g.Name)
		}
		t.Add(groupLink(g.Name), v.trend(history.GroupLag, g.Name, float64(g.Lag), amount), v.oldestWaiting(g),
			v.trend(history.GroupOut, g.Name, g.OutRate, rate), members, dead, owner)
	}
	p := v.livePage("Groups", "Who consumes, and how far behind they are.")
	p.Actions = []ui.Link{v.createButton(approval.Group, "Create group")}
	show := v.choice("Show", "show", "", v.option("All", ""), v.option("Behind", "behind"), v.option("Without members", "offline"), v.option("Mine", "mine"))
	return p.Add(v.missing(v.sample.Missing), panel(v.filters(v.field("Name", "q", ""), show, v.hidden("sort")), t)), nil
}

// oldestWaiting stands out from the age at which a message may hang.
func (v *view) oldestWaiting(g *sample.Group) ui.Cell {
	c := v.trend(history.GroupLagAge, g.Name, g.LagAge.Seconds(), v.duration)
	if g.LagAge >= hangAge {
		c.Tone = ui.Warn
	}
	return c
}

// chosenGroups are the groups that exist now and pass the filters, with their last measurements.
func (v *view) chosenGroups() (list []*sample.Group, err error) {
	names, err := v.Manage.Names(v.ctx, v.caller)
	show := v.param("show")
	for _, name := range containing(names.Groups, v.param("q")) {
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
	p := &ui.Page{Title: g.Name, Parent: v.link("Groups", at("groups")), Refresh: refresh, Actions: []ui.Link{
		v.button(admission.ChangeOffsets, "", "Reset offsets", at("groups", g.Name, "reset")),
	}}
	config := append(ui.Facts{
		v.fact("Owner", v.owner(approval.Group, g.Name)), v.fact("May consume", v.yesNo(g.Config.Consume)),
		v.fact("May broadcast", v.yesNo(g.Config.Broadcast)), v.fact("Ordered", v.yesNo(g.Config.Orderly)), v.fact("Retry limit", number(g.Config.RetryMax)),
	}, v.properties(g.Config.Attributes)...)
	notice, breaker := v.breaker(g.Name)
	return p.Add(v.missing(g.Missing), notice, v.obstacle(&g), v.groupTiles(&g), v.hanging(&g, ""), v.broadcastCard(&g),
		v.card("Queues", v.groupQueues(&g)), v.card("Members", v.members(&g)), breaker, v.configuration("group", g.Name, config)), nil
}

func (v *view) members(g *manage.Group) *ui.Table {
	t := v.clientTable()
	t.Empty = v.empty("No consumer of this group is connected.", "metaq group members "+quoted(g.Name))
	v.addClients(t, paged(v, t, "members", cardRows, g.Clients))
	if len(g.Clients) == manage.MaxLimit && g.Members > len(g.Clients) {
		t.Summary += " " + v.leftOut(g.Members-len(g.Clients))
		t.Pages = append(t.Pages, v.link("All members", with(at("clients"), "kind", "consumer", "group", g.Name)))
	}
	return t
}

func (v *view) groupTiles(g *manage.Group) ui.Tiles {
	s := cmp.Or(v.sample.Group(g.Name), &sample.Group{})
	dead := v.tile("Dead letters", history.GroupDeadLetters, g.Name, float64(g.DeadLetters), amount)
	dead.URL = at("dead-letters", g.Name)
	return ui.Tiles{
		v.tile("Lag", history.GroupLag, g.Name, float64(g.Lag), amount),
		v.tile("Oldest waiting", history.GroupLagAge, g.Name, float64(g.LagMillis)/1000, v.duration),
		v.tile("Messages out", history.GroupOut, g.Name, s.OutRate, rate),
		v.tile("Retries", history.GroupRetries, g.Name, s.RetryRate, rate),
		v.tile("Members", history.GroupMembers, g.Name, float64(g.Members), amount),
		dead,
	}
}

func oldestFirst(queues []manage.Progress) []manage.Progress {
	return highestFirst(queues, func(q manage.Progress) float64 { return float64(q.LagMillis) })
}

func (v *view) groupQueues(g *manage.Group) *ui.Table {
	t := v.table("Topic", "Queue", "Member", "Offset", "In flight", "Lag", "Oldest waiting")
	t.Empty = v.empty("This group has not consumed anything yet.", subscribeCommand(g.Name, "orders"))
	for _, q := range paged(v, t, "queues", cardRows, oldestFirst(g.Queues)) {
		offset := figure("")
		if q.Offset >= 0 {
			offset = number(q.Offset).To(queueAt(q.Topic, q.Shard, q.Queue, digits(q.Offset)))
		}
		t.Add(topicLink(q.Topic), text(queueName(q.Shard, q.Queue)), mono(q.Client).To(v.clientAt(g.Name, q.Client)), offset, number(q.InFlight), number(q.Lag),
			v.age(q.LagMillis))
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.leftOut(g.QueuesOmitted))
	return t
}

func (v *view) retryField(preset int32) ui.Field {
	return v.numberField("Retry limit", "retries", int64(preset)).Hinting(v.T("After so many retries a message becomes a dead letter."))
}

func (v *view) orderedField(preset bool) ui.Field {
	return v.toggle("Ordered", "ordered", preset).Hinting(v.T("gRPC consumers get each message group in order (FIFO)."))
}

func (v *view) createGroup() (*action, error) {
	name, change := v.param("name"), manage.GroupChange{Orderly: v.flag("ordered"), RetryMax: v.optional("retries")}
	return &action{
		title: v.T("Create group"), back: at("groups"), then: at("groups", name),
		effect: v.T("Creates a consumer group. Its consumers choose their topics when they connect."), undo: v.T("Delete the group."),
		fields: []ui.Field{v.field("Name", "name", "").Needed(), v.orderedField(false), v.retryField(16)},
		do:     func() error { return errorOf(v.Manage.CreateGroup(v.ctx, v.caller, name, change)) },
	}, nil
}

func (v *view) editGroup() (*action, error) {
	g, err := v.Manage.Group(v.ctx, v.caller, v.name())
	change := manage.GroupChange{
		Consume: v.flag("consume"), Broadcast: v.flag("broadcast"), Orderly: v.flag("ordered"),
		RetryMax: v.optional("retries"), Attributes: v.pairs("attributes", g.Config.Attributes),
	}
	return &action{
		title: v.T("Change group"), subject: g.Name, back: at("groups", g.Name),
		effect: v.T("Changes the group at once. While it may not consume, its messages wait."), undo: v.T("Enter the old values again. The history shows them."),
		fields: []ui.Field{
			v.toggle("May consume", "consume", g.Config.Consume), v.toggle("May broadcast", "broadcast", g.Config.Broadcast),
			v.orderedField(g.Config.Orderly), v.retryField(g.Config.RetryMax), v.pairsField("Attributes", "attributes", g.Config.Attributes),
		},
		do: func() error { return errorOf(v.Manage.UpdateGroup(v.ctx, v.caller, g.Name, change)) },
	}, err
}

func (v *view) deleteGroup() (*action, error) {
	g, err := v.Manage.Group(v.ctx, v.caller, v.name())
	return v.confirmByName(&action{
		title: v.T("Delete group"), subject: g.Name, back: at("groups", g.Name), then: at("groups"), preview: []ui.Block{v.missing(g.Missing)},
		effect: v.T("Deletes the group and its offsets. Messages and dead letters stay. Connected members: %s.", count(g.Members)),
		undo:   v.T("Create the group again, and reset its offsets to the time at which it had stopped."),
		do:     func() error { return v.Manage.DeleteGroup(v.ctx, v.caller, g.Name, manage.GroupDeletion{}) },
	}), err
}
