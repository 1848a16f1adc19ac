package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/operations/approval"
	"github.com/metaqio/metaq/internal/operations/history"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/operations/sample"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/message"
)

// sendCommand sends a message from a shell. The topic is quoted, since a valid name may contain "|".
func sendCommand(topic string) string {
	if message.ValidTopic(topic) != nil {
		topic = "Greetings"
	}
	return "metaq message send --topic " + quoted(topic) + " --body hello"
}

// quoted makes a name one word of a shell.
func quoted(name string) string { return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'" }

// subscribeCommand gives a group offsets in a topic. It asks before it changes anything.
func subscribeCommand(group, topic string) string {
	return "metaq offset reset --group " + quoted(group) + " --topic " + quoted(topic) + " --to earliest --create-group"
}

func (v *view) topics() (*ui.Page, error) {
	list, err := v.chosenTopics()
	if err != nil {
		return nil, err
	}
	t := v.table("Topic", "Messages in", "Messages out", "Stored", "Size", "Queues", "Owner")
	t.Empty = v.empty("There are no topics yet. Create one here or on the command line.", "metaq topic create orders", "q", "show")
	list = sorted(v, t, list, []order[*sample.Topic]{
		{"name", nil},
		{"in", func(s *sample.Topic) float64 { return s.InRate }},
		{"out", func(s *sample.Topic) float64 { return s.OutRate }},
		{"stored", func(s *sample.Topic) float64 { return float64(s.Stored) }},
		{"size", func(s *sample.Topic) float64 { return float64(s.Size.Bytes) }},
		{"queues", func(s *sample.Topic) float64 { return float64(s.Queues) }},
	})
	for _, s := range paged(v, t, "page", pageRows, list) {
		owner := text(v.Approval.Owner(approval.Topic, s.Name))
		if v.sample.Topic(s.Name) == nil {
			t.Add(topicLink(s.Name).Noting(v.T("Not measured yet")), figure(""), figure(""), figure(""), figure(""), figure(""), owner)
			continue
		}
		t.Add(topicLink(s.Name).Noting(v.warningNote(s.Warnings)), v.trend(history.TopicIn, s.Name, s.InRate, rate), v.trend(history.TopicOut, s.Name, s.OutRate, rate),
			v.trend(history.TopicStored, s.Name, float64(s.Stored), amount), figure(storedSize(s.Size)), number(s.Queues), owner)
	}
	p := v.livePage("Topics", "What is sent where, and how fast.")
	p.Actions = []ui.Link{v.createButton(approval.Topic, "Create topic")}
	show := v.choice("Show", "show", "", v.option("All", ""), v.option("Active", "active"), v.option("Idle", "idle"), v.option("Mine", "mine"),
		v.option("System topics", "system"))
	return p.Add(v.missing(v.sample.Missing), panel(v.filters(v.field("Name", "q", ""), show, v.hidden("sort")), t)), nil
}

// chosenTopics are the topics that exist now and pass the filters, with their last measurements.
func (v *view) chosenTopics() (list []*sample.Topic, err error) {
	all, err := v.Manage.Names(v.ctx, v.caller)
	names, show := all.Topics, v.param("show")
	if show == "system" {
		names = nil
		for _, s := range v.sample.Topics {
			if _, ordinary := slices.BinarySearch(all.Topics, s.Name); !ordinary && v.Manage.HasTopic(s.Name) { // the sample may be older than a deletion
				names = append(names, s.Name)
			}
		}
	}
	for _, name := range containing(names, v.param("q")) {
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
	p := &ui.Page{Title: t.Name, Parent: v.link("Topics", at("topics")), Refresh: refresh, Actions: []ui.Link{
		v.link("Browse messages", with(at("messages"), "topic", t.Name)),
		v.link("Live tail", with(at("messages", "tail"), "topic", t.Name)),
		v.sendButton(t.Name),
	}}
	config := append(ui.Facts{
		v.fact("Owner", v.owner(approval.Topic, t.Name)),
		v.fact("Shards", text(digits(len(t.Shards))+": "+strings.Join(t.Shards, ", "))),
	}, v.topicFacts(&t)...)
	bytes := v.tile("Size", history.TopicBytes, t.Name, float64(t.Bytes), size)
	bytes.Value = storedSize(t.Size)
	p.Add(v.missing(t.Missing)).Add(v.sendWarnings(t.Warnings)...).Add(
		ui.Tiles{
			v.tile("Messages in", history.TopicIn, t.Name, s.InRate, rate),
			v.tile("Messages out", history.TopicOut, t.Name, s.OutRate, rate),
			v.tile("Data in", history.TopicInBytes, t.Name, s.InByteRate, throughput),
			v.tile("Stored", history.TopicStored, t.Name, float64(t.Messages), amount),
			bytes,
		},
		ui.Columns{v.card("Who subscribes", v.subscribers(&t)), v.card("Who sends", v.senders(&t))},
		v.card("Queues", v.topicQueues(&t)))
	if len(t.Shards) > 1 {
		p.Add(v.card("Shards", v.topicShards(&t)))
	}
	return p.Add(v.configuration("topic", t.Name, config)), nil
}

// topicFacts is the configuration of a topic, unless its shards differ.
func (v *view) topicFacts(t *manage.Topic) ui.Facts {
	if t.ShardConfigs != nil {
		return nil
	}
	return append(ui.Facts{
		v.fact("Write queues", number(t.Config.WriteQueues)), v.fact("Read queues", number(t.Config.ReadQueues)),
		v.fact("Writable", v.yesNo(t.Config.Writable)), v.fact("Readable", v.yesNo(t.Config.Readable)), v.fact("Ordered", v.yesNo(t.Config.Ordered)),
	}, v.properties(t.Config.Attributes)...)
}

func (v *view) topicShards(topic *manage.Topic) *ui.Table {
	t := v.table("Shard", "Size", "Write queues", "Read queues", "Writable", "Readable", "Attributes")
	for _, shard := range topic.Shards {
		c, name := topic.ConfigOn(shard), text(shard)
		if v.mayEditTopic(topic.Name) {
			name = name.To(with(at("topics", topic.Name, "edit"), "shard", shard))
		}
		var attributes []string
		for _, key := range slices.Sorted(maps.Keys(c.Attributes)) {
			attributes = append(attributes, key+"="+c.Attributes[key])
		}
		bytes := figure("")
		if s, known := topic.ShardSizes[shard]; known {
			bytes.Text = storedSize(s)
		}
		t.Add(name, bytes, number(c.WriteQueues), number(c.ReadQueues), v.yesNo(c.Writable), v.yesNo(c.Readable), text(strings.Join(attributes, " ")))
	}
	return t
}

// shardField lets the reader restrict a change to one shard.
func (v *view) shardField() ui.Field {
	return v.field("Shard", "shard", "").Hinting(v.T("Only on this shard. Leave it empty for all shards."))
}

// configuration shows that of a topic or a group beside its history.
func (v *view) configuration(kind, name string, facts ui.Facts) ui.Block {
	address, edit, remove := subjectAt(kind, name), v.may(admission.Change), v.may(admission.Delete)
	if kind == "topic" {
		edit, remove = v.mayEditTopic(name), remove && !v.Manage.ReservedTopics()(name)
	}
	return ui.Columns{
		v.card("Configuration", facts).With(v.buttonIf(edit, "", "Edit", address+"/edit"), v.buttonIf(remove, ui.Bad, "Delete", address+"/delete")),
		v.recentChanges("History", kind, name),
	}
}

func (v *view) subscribers(topic *manage.Topic) *ui.Table {
	t := v.table("Group", "Members", "Lag", "Oldest waiting")
	t.Empty = v.empty("No group consumes this topic. A group appears when its first consumer connects, or when it is given offsets.",
		"metaq group create trial && "+subscribeCommand("trial", topic.Name))
	for _, name := range paged(v, t, "groups", cardRows, topic.Groups) {
		g := cmp.Or(v.sample.Group(name), &sample.Group{})
		if i := slices.IndexFunc(g.Topics, func(s sample.Subscription) bool { return s.Topic == topic.Name }); i >= 0 {
			s, subject := &g.Topics[i], history.Subscription(name, topic.Name)
			t.Add(groupLink(name), number(g.Members), v.trend(history.SubscriptionLag, subject, float64(s.Lag), amount),
				v.trend(history.SubscriptionLagAge, subject, s.LagAge.Seconds(), v.duration))
		} else {
			t.Add(groupLink(name).Noting(v.T("Not measured yet")), figure(""), figure(""), figure(""))
		}
	}
	return t
}

func (v *view) senders(topic *manage.Topic) *ui.Table {
	t := v.table("Hosts of the newest messages")
	t.Empty = v.empty("This topic has no messages.", sendCommand(topic.Name))
	for _, host := range paged(v, t, "senders", cardRows, topic.Senders) {
		t.Add(mono(host).To(with(at("clients"), "kind", "producer", "q", host)))
	}
	return t
}

func queueName(shard string, queue int32) string { return shard + " / " + digits(queue) }

// queueAt is the page with the messages of a queue from a place on.
func queueAt(topic, shard string, queue int32, from string) string {
	return with(at("messages"), "topic", topic, "shard", shard, "queue", digits(queue), "from", from)
}

func (v *view) topicQueues(topic *manage.Topic) *ui.Table {
	t := v.table("Queue", "Stored", "First offset", "Next offset", "Last message")
	t.Empty = v.empty("This topic has no messages.", "")
	for _, q := range paged(v, t, "queues", cardRows, topic.Queues) {
		t.Add(text(queueName(q.Shard, q.Queue)).To(queueAt(topic.Name, q.Shard, q.Queue, "")), number(q.Max-q.Min), number(q.Min), number(q.Max),
			figure(v.relative(q.LastStored)))
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.leftOut(topic.QueuesOmitted))
	return t
}

func (v *view) createTopic() (*action, error) {
	name, change := v.param("name"), manage.TopicChange{Queues: v.optional("queues"), Attributes: v.pairs("attributes", nil), Shard: v.param("shard")}
	if kind := v.param("type"); kind != "" {
		attributes := map[string]string{sending.AttributeMessageType: kind}
		maps.Copy(attributes, change.Attributes)
		if change.Attributes = attributes; attributes[sending.AttributeMessageType] != kind {
			v.reject("The attribute message.type contradicts the message type.")
		}
	}
	types := append([]ui.Option{v.option("All", "")}, v.options(nil, sending.TopicTypes...)...)
	return &action{
		title: v.T("Create topic"), back: at("topics"), then: at("topics", name),
		effect: v.T("Creates an empty topic. Producers can send to it at once."), undo: v.T("Delete the topic."),
		fields: []ui.Field{
			v.field("Name", "name", "").Needed(),
			v.numberField("Queues", "queues", 8).Hinting(v.T("On each shard. Members of a group divide the queues among themselves.")),
			v.choice("Message type", "type", "", types...).Hinting(v.T("gRPC clients can send only messages of this type.")),
			v.pairsField("Attributes", "attributes", nil), v.shardField(),
		},
		do: func() error { return errorOf(v.Manage.CreateTopic(v.ctx, v.caller, name, change)) },
	}, nil
}

func (v *view) editTopic() (*action, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	shard := v.param("shard")
	t.Config = t.ConfigOn(shard)
	change := manage.TopicChange{
		WriteQueues: v.optional("write-queues"), ReadQueues: v.optional("read-queues"), Writable: v.flag("writable"), Readable: v.flag("readable"),
		Attributes: v.pairs("attributes", t.Config.Attributes), Shard: shard,
	}
	return &action{
		title: v.T("Change topic"), subject: t.Name, back: at("topics", t.Name),
		effect: v.T("Changes the topic at once. With another number of queues, order keys move to other queues. A shorter retention deletes messages for good."),
		undo:   v.T("Enter the old values again. The history shows them."),
		fields: []ui.Field{
			v.numberField("Write queues", "write-queues", int64(t.Config.WriteQueues)), v.numberField("Read queues", "read-queues", int64(t.Config.ReadQueues)),
			v.toggle("Writable", "writable", t.Config.Writable), v.toggle("Readable", "readable", t.Config.Readable),
			v.pairsField("Attributes", "attributes", t.Config.Attributes), v.shardField(),
		},
		do: func() error { return errorOf(v.Manage.UpdateTopic(v.ctx, v.caller, t.Name, change)) },
	}, err
}

func (v *view) deleteTopic() (*action, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	a := &action{
		title: v.T("Delete topic"), subject: t.Name, back: at("topics", t.Name), then: at("topics"), preview: []ui.Block{v.missing(t.Missing)},
		effect: v.T("Deletes the topic with its messages (%s) and the offsets of its groups (%s).", count(t.Messages), count(len(t.Groups))),
		undo:   v.T("This cannot be undone. To only stop producers, edit the topic and make it not writable."),
		do:     func() error { return v.Manage.DeleteTopicOn(v.ctx, v.caller, t.Name, v.param("shard")) },
	}
	if len(t.Shards) > 1 {
		a.fields = []ui.Field{v.shardField()}
	}
	return v.confirmByName(a), err
}
