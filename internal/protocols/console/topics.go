package console

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// sendCommand sends a message from a shell. The topic is quoted, since a valid name may contain "%".
func sendCommand(topic string) string {
	if message.ValidTopic(topic) != nil {
		topic = "Greetings"
	}
	return "metaq message send --topic " + quoted(names.ShownTopic(topic)) + " --body hello"
}

// quoted quotes a name as one shell word.
func quoted(name string) string { return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'" }

// subscribeCommand gives a group offsets in a topic. It asks before it changes anything.
func subscribeCommand(group, topic string) string {
	return "metaq offset reset --group " + quoted(names.ShownGroup(group)) + " --topic " + quoted(names.ShownTopic(topic)) + " --to earliest --create-group"
}

func (v *view) topics() (*ui.Page, error) {
	list, err := v.chosenTopics()
	if err != nil {
		return nil, err
	}
	t := v.Table("Topic", "Messages in", "Messages out", "Stored", "Size", "Queues", "Owner")
	t.Empty = v.Empty("There are no topics yet. Create one here or on the command line.", "metaq topic create orders", "q", "show")
	list = kit.Sorted(v.Kit, t, list, []kit.Order[*sample.Topic]{
		{Name: "name", Value: nil},
		{Name: "in", Value: func(s *sample.Topic) float64 { return s.InRate }},
		{Name: "out", Value: func(s *sample.Topic) float64 { return s.OutRate }},
		{Name: "stored", Value: func(s *sample.Topic) float64 { return float64(s.Stored) }},
		{Name: "size", Value: func(s *sample.Topic) float64 { return float64(s.Size.Bytes) }},
		{Name: "queues", Value: func(s *sample.Topic) float64 { return float64(s.Queues) }},
	})
	for _, s := range kit.Paged(v.Kit, t, "page", kit.PageRows, list) {
		owner := kit.Text(v.Approval.Owner(approval.Topic, s.Name))
		if v.sample.Topic(s.Name) == nil {
			t.Add(topicLink(s.Name).WithNote(v.T("Not measured yet")), kit.Figure(""), kit.Figure(""), kit.Figure(""), kit.Figure(""), kit.Figure(""), owner)
			continue
		}
		t.Add(topicLink(s.Name).WithNote(v.warningSummary(s.Warnings)), v.trend(history.TopicIn, s.Name, s.InRate, kit.Rate), v.trend(history.TopicOut, s.Name, s.OutRate, kit.Rate),
			v.trend(history.TopicStored, s.Name, float64(s.Stored), kit.Amount), kit.Figure(storedSize(s.Size)), kit.Number(s.Queues), owner)
	}
	p := v.LivePage("Topics", "What is sent where, and how fast.")
	p.Actions = []ui.Link{v.createButton(approval.Topic, "Create topic")}
	show := v.Choice("Show", "show", "", v.Option("All", ""), v.Option("Active", "active"), v.Option("Idle", "idle"), v.Option("Mine", "mine"),
		v.Option("System topics", "system"))
	return p.Add(v.missing(v.sample.Missing), kit.Panel(v.Filters(v.Field("Name", "q", ""), show, v.Hidden("sort")), t)), nil
}

// chosenTopics are the topics that exist now and pass the filters, with their last measurements.
func (v *view) chosenTopics() (list []*sample.Topic, err error) {
	all, err := v.Manage.Names(v.ctx, v.caller)
	stored, show := all.Topics, v.Param("show")
	if show == "system" {
		stored = nil
		for _, s := range v.sample.Topics {
			if _, ordinary := slices.BinarySearch(all.Topics, s.Name); !ordinary && v.Manage.HasTopic(s.Name) { // the sample may be older than a deletion
				stored = append(stored, s.Name)
			}
		}
	}
	for _, name := range kit.Containing(stored, names.StoredTopic(v.Param("q"))) {
		s := v.sample.Topic(name)
		if s == nil {
			s = &sample.Topic{Name: name}
		}
		active := s.InRate+s.OutRate > 0
		if show == "active" && !active || show == "idle" && active || show == "mine" && !v.owns(approval.Topic, name) {
			continue
		}
		list = append(list, s)
	}
	return list, err
}

func (v *view) topic() (*ui.Page, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	if err != nil {
		return nil, err
	}
	s := cmp.Or(v.sample.Topic(t.Name), &sample.Topic{})
	p := v.titled(&ui.Page{Parent: v.Link("Topics", at("topics")), Refresh: kit.Refresh}, "topic", t.Name)
	p.Actions = []ui.Link{
		v.Link("Browse messages", kit.With(at("messages"), "topic", t.Name)),
		v.Link("Live tail", kit.With(at("messages", "tail"), "topic", t.Name)),
		v.buttonIf(v.isRouted(t.Name), "", "Routing", routingOf(graph.Node(t.Name))),
		v.sendButton(t.Name),
	}
	config := append(ui.Facts{
		v.Fact("Owner", v.owner(approval.Topic, t.Name)),
		v.Fact("Shards", kit.Text(kit.Digits(len(t.Shards))+": "+strings.Join(t.Shards, ", "))),
	}, v.topicFacts(&t)...)
	bytes := v.tile("Size", history.TopicBytes, t.Name, float64(t.Bytes), kit.Size)
	bytes.Value = storedSize(t.Size)
	p.Add(v.missing(t.Missing), v.queueNotice(t.Name), v.resizeNotice(t.Resize)).Add(v.sendWarnings(t.Warnings)...).Add(
		ui.Tiles{
			v.tile("Messages in", history.TopicIn, t.Name, s.InRate, kit.Rate),
			v.tile("Messages out", history.TopicOut, t.Name, s.OutRate, kit.Rate),
			v.tile("Data in", history.TopicInBytes, t.Name, s.InByteRate, kit.Throughput),
			v.tile("Stored", history.TopicStored, t.Name, float64(t.Messages), kit.Amount),
			bytes,
		},
		ui.Columns{v.Card("Who subscribes", v.subscribers(&t, v.markedGroup)), v.Card("Who sends", v.senders(&t))},
		v.Card("Queues", v.topicQueues(&t)).With(v.buttonIf(v.mayEditTopic(t.Name) && t.Resizable(), "", "Resize", at("topics", t.Name, "resize")),
			v.buttonIf(v.may(admission.Delete) && !v.Manage.ReservedTopics()(t.Name), ui.Bad, "Purge", at("topics", t.Name, "purge"))))
	if len(t.Shards) > 1 {
		p.Add(v.Card("Shards", v.topicShards(&t)))
	}
	return p.Add(v.configuration("topic", t.Name, config)), nil
}

// topicFacts is the configuration of a topic, unless its shards differ.
func (v *view) topicFacts(t *manage.Topic) ui.Facts {
	if t.ShardConfigs != nil {
		return nil
	}
	return append(ui.Facts{
		v.Fact("Write queues", kit.Number(t.Config.WriteQueues)), v.Fact("Read queues", kit.Number(t.Config.ReadQueues)),
		v.Fact("Writable", v.YesNo(t.Config.Writable)), v.Fact("Readable", v.YesNo(t.Config.Readable)), v.Fact("Ordered", v.YesNo(t.Config.Ordered)),
		v.Fact("Messages are kept for", v.retention(t.Config.Attributes)),
	}, v.Properties(t.Config.Attributes)...)
}

func (v *view) topicShards(topic *manage.Topic) *ui.Table {
	t := v.Table("Shard", "Size", "Write queues", "Read queues", "Writable", "Readable", "Attributes")
	for _, shard := range topic.Shards {
		c, name := topic.ConfigOn(shard), kit.Text(shard)
		if v.mayEditTopic(topic.Name) {
			name = name.To(kit.With(at("topics", topic.Name, "edit"), "shard", shard))
		}
		var attributes []string
		for _, key := range slices.Sorted(maps.Keys(c.Attributes)) {
			attributes = append(attributes, key+"="+c.Attributes[key])
		}
		bytes := kit.Figure("")
		if s, known := topic.ShardSizes[shard]; known {
			bytes.Text = storedSize(s)
		}
		t.Add(name, bytes, kit.Number(c.WriteQueues), kit.Number(c.ReadQueues), v.YesNo(c.Writable), v.YesNo(c.Readable), kit.Text(strings.Join(attributes, " ")))
	}
	return t
}

// shardField lets the reader restrict a change to one shard.
func (v *view) shardField() ui.Field {
	return v.Field("Shard", "shard", "").WithHint(v.T("Only on this shard. Leave it empty for all shards."))
}

// configuration shows the configuration of a topic or group beside its change history.
func (v *view) configuration(kind, name string, facts ui.Facts) ui.Block {
	address, edit, remove := subjectAt(kind, name), v.may(admission.Change), v.may(admission.Delete)
	if kind == "topic" {
		edit, remove = v.mayEditTopic(name), remove && !v.Manage.ReservedTopics()(name)
	}
	return ui.Columns{
		v.Card("Configuration", facts).With(v.buttonIf(edit, "", "Edit", address+"/edit"), v.buttonIf(remove, ui.Bad, "Delete", address+"/delete")),
		v.recentChanges("History", kind, name),
	}
}

func (v *view) subscribers(topic *manage.Topic, link func(group string) ui.Cell) *ui.Table {
	t := v.Table("Group", "Members", "Lag", "Oldest waiting")
	t.Empty = v.Empty("No group consumes this topic. A group appears when its first consumer connects, or when it is given offsets.",
		"metaq group create trial && "+subscribeCommand("trial", topic.Name))
	for _, name := range kit.Paged(v.Kit, t, "groups", kit.CardRows, topic.Groups) {
		g := cmp.Or(v.sample.Group(name), &sample.Group{})
		if i := slices.IndexFunc(g.Topics, func(s sample.Subscription) bool { return s.Topic == topic.Name }); i >= 0 {
			s, subject := &g.Topics[i], history.Subscription(name, topic.Name)
			t.Add(link(name), kit.Number(g.Members), v.trend(history.SubscriptionLag, subject, float64(s.Lag), kit.Amount),
				v.trend(history.SubscriptionLagAge, subject, s.LagAge.Seconds(), v.Duration))
		} else {
			t.Add(groupLink(name).WithNote(v.T("Not measured yet")), kit.Figure(""), kit.Figure(""), kit.Figure(""))
		}
	}
	return t
}

func (v *view) senders(topic *manage.Topic) *ui.Table {
	t := v.Table("Hosts of the newest messages", "Producer groups on the host")
	producers, _ := v.Manage.Clients(v.ctx, v.caller, manage.ClientQuery{Paging: manage.Paging{Limit: manage.MaxLimit}, Kind: "producer"}) // none without the right
	groups := map[string][]string{}
	for _, c := range producers.Items {
		host, _, _ := net.SplitHostPort(c.Address)
		if c.Group != clients.InnerProducer && !slices.Contains(groups[host], names.ShownGroup(c.Group)) {
			groups[host] = append(groups[host], names.ShownGroup(c.Group))
		}
	}
	t.Empty = v.Empty("This topic has no messages.", sendCommand(topic.Name))
	for _, host := range kit.Paged(v.Kit, t, "senders", kit.CardRows, topic.Senders) {
		t.Add(kit.Mono(host).To(kit.With(at("clients"), "kind", "producer", "q", host)), kit.Text(strings.Join(groups[host], ", ")))
	}
	if len(groups) > 0 && len(t.Rows) > 0 {
		t.Summary = strings.TrimSpace(t.Summary + " " + v.T("The groups are a guess: they are connected from the same host, and may send to other topics."))
	}
	return t
}

func queueName(shard string, queue int32) string { return shard + " / " + kit.Digits(queue) }

// queueAt returns the URL of the page that lists a queue's messages, starting at from.
func queueAt(topic, shard string, queue int32, from string) string {
	return kit.With(at("messages"), "topic", topic, "shard", shard, "queue", kit.Digits(queue), "from", from)
}

func (v *view) topicQueues(topic *manage.Topic) *ui.Table {
	columns := []kit.Phrase{"Queue", "Stored", "First offset", "Next offset", "Last message", "Kafka partition"}
	numbered := slices.ContainsFunc(topic.Queues, func(q manage.Queue) bool { return q.Partition != nil })
	if !numbered {
		columns = columns[:len(columns)-1]
	}
	t := v.Table(columns...)
	t.Empty = v.Empty("This topic has no messages.", "")
	for _, q := range kit.Paged(v.Kit, t, "queues", kit.CardRows, topic.Queues) {
		cells := []ui.Cell{
			kit.Text(queueName(q.Shard, q.Queue)).To(queueAt(topic.Name, q.Shard, q.Queue, "")), kit.Number(q.Max - q.Min), kit.Number(q.Min), kit.Number(q.Max),
			kit.Figure(v.Relative(q.LastStored)),
		}
		if q.Partition != nil {
			cells = append(cells, kit.Figure(kit.Digits(*q.Partition)))
		} else if numbered {
			cells = append(cells, kit.Figure(""))
		}
		t.Add(cells...)
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.LeftOut(topic.QueuesOmitted))
	return t
}

func (v *view) createTopic() (*action, error) {
	name := names.StoredTopic(v.Param("name"))
	change := manage.TopicChange{Queues: v.Optional("queues"), Attributes: v.enteredAttributes(nil), Shard: v.Param("shard")}
	if kind := v.Param("type"); kind != "" {
		attributes := map[string]string{sending.AttributeMessageType: kind}
		maps.Copy(attributes, change.Attributes)
		change.Attributes = attributes
		if attributes[sending.AttributeMessageType] != kind {
			v.Reject("The attribute message.type contradicts the message type.")
		}
	}
	types := append([]ui.Option{v.Option("All", "")}, v.NamedOptions(nil, sending.TopicTypes...)...)
	return &action{
		title: v.T("Create topic"), back: at("topics"), then: at("topics", name),
		effect: v.T("Creates an empty topic. Producers can send to it at once."), undo: v.T("Delete the topic."),
		fields: append([]ui.Field{
			v.Field("Name", "name", "").Needed(),
			v.NumberField("Queues", "queues", 8).WithHint(v.T("On each shard. Members of a group divide the queues among themselves.")),
			v.Choice("Message type", "type", "", types...).WithHint(v.T("gRPC clients can send only messages of this type.")),
			v.shardField(),
		}, v.attributeFields(nil, true, sending.AttributeMessageType, sending.AttributeShard)...),
		do: func() error { return errorOf(v.Manage.CreateTopic(v.ctx, v.caller, name, change)) },
	}, nil
}

// changed drops a value that the form has shown, because the shards of a topic may have others.
func changed[T comparable](entered *T, shown T) *T {
	if entered == nil || *entered == shown {
		return nil
	}
	return entered
}

func (v *view) editTopic() (*action, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	shard := v.Param("shard")
	t.Config = t.ConfigOn(shard)
	change := manage.TopicChange{
		WriteQueues: changed(v.Optional("write-queues"), t.Config.WriteQueues), ReadQueues: changed(v.Optional("read-queues"), t.Config.ReadQueues),
		Writable: changed(v.Flag("writable"), t.Config.Writable), Readable: changed(v.Flag("readable"), t.Config.Readable),
		Attributes: v.enteredAttributes(t.Config.Attributes), Shard: shard, Discard: v.isOn("discard"),
	}
	return &action{
		title: v.T("Change topic"), subject: v.shownName(), back: at("topics", t.Name),
		effect: v.T("Changes the topic. Other write queues may take up to 80 seconds, so that each key keeps its order. A shorter retention deletes messages for good."),
		undo:   v.T("Enter the old values again. The history shows them."),
		fields: append([]ui.Field{
			v.NumberField("Write queues", "write-queues", int64(t.Config.WriteQueues)), v.NumberField("Read queues", "read-queues", int64(t.Config.ReadQueues)),
			v.Toggle("Writable", "writable", t.Config.Writable), v.Toggle("Readable", "readable", t.Config.Readable),
			v.shardField(), v.discardField(),
		}, v.attributeFields(t.Config.Attributes, false)...),
		do: func() error { return errorOf(v.Manage.UpdateTopic(v.ctx, v.caller, t.Name, change)) },
	}, err
}

func (v *view) deleteTopic() (*action, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	a := &action{
		title: v.T("Delete topic"), subject: v.shownName(), back: at("topics", t.Name), then: at("topics"), preview: []ui.Block{v.missing(t.Missing), v.planOf(t.Name)},
		effect: v.T("Deletes the topic with its messages (%s) and the offsets of its groups (%s).", kit.Count(t.Messages), kit.Count(len(t.Groups))),
		undo:   v.T("This cannot be undone. To only stop producers, edit the topic and make it not writable."),
		do: func() error {
			return v.Manage.DeleteTopicOn(v.ctx, v.caller, t.Name, v.Param("shard"), v.isOn("discard"))
		},
	}
	if len(t.Shards) > 1 {
		a.fields = []ui.Field{v.shardField(), v.discardField()}
	}
	return v.confirmByName(a), err
}
