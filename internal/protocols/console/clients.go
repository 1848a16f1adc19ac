package console

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

var clientKinds = map[string]kit.Phrase{"producer": "Producer", "consumer": "Consumer"}

func (v *view) clients() (*ui.Page, error) {
	q := manage.ClientQuery{Paging: v.paging(), Kind: v.Param("kind"), Group: v.Param("group"), User: v.Param("user"), Search: v.Param("q")}
	list, err := v.Manage.Clients(v.ctx, v.caller, q)
	if err != nil {
		return nil, err
	}
	t := v.clientTable()
	t.Empty = v.Empty("No client is connected. Producers and consumers appear with their first heartbeat.", "go run ./examples/hello", "q", "kind", "group", "user")
	v.addClients(t, list.Items)
	if q.Cursor != "" {
		t.Empty = v.Empty("There are no further clients.", "")
	}
	total := list.Total - v.innerProducers(q)
	form := v.Filters(v.Field("Client ID or address", "q", ""), v.Field("Group", "group", ""), v.Field("User", "user", ""),
		v.AnyOf("Kind", "kind", clientKinds, "producer", "consumer"))
	return v.LivePage("Clients", "The producers and consumers that are connected now.").Add(v.missing(list.Missing, t), kit.Panel(form, v.Continued(t, list.Next, total))), nil
}

// innerProducers counts the clients that a query finds and that addClients leaves out.
func (v *view) innerProducers(q manage.ClientQuery) int {
	if q.Kind == "consumer" || q.Group != "" && q.Group != clients.InnerProducer {
		return 0
	}
	q.Group, q.Paging = clients.InnerProducer, manage.Paging{Limit: 1}
	inner, _ := v.Manage.Clients(v.ctx, v.caller, q) // the list has met the same error
	return inner.Total
}

func (v *view) clientTable() *ui.Table {
	return v.Table("Client", "Group", "Address", "Version", "Subscriptions")
}

func (v *view) addClients(t *ui.Table, list []manage.Client) {
	for _, c := range list {
		if c.Group == clients.InnerProducer { // each Java consumer has one for its retries
			continue
		}
		id, group := kit.Mono(c.ID).WithNote(v.Named(clientKinds, c.Kind)), groupName(c.Group)
		if c.Kind == "consumer" {
			id.URL, group.URL = v.clientAt(c.Group, c.ID), at("groups", c.Group)
		}
		var wishes []string
		for _, s := range c.Subscriptions {
			if !message.IsRetryTopic(s.Topic) {
				wishes = append(wishes, names.ShownTopic(s.Topic)+" ("+cmp.Or(s.Expression, "*")+")")
			}
		}
		address := kit.Mono(c.Address)
		if c.User != "" {
			address.Note = strings.TrimSuffix(c.User+" · "+c.Key, " · ")
		}
		version := c.Language + " " + clients.WithProtocol(c.Version, c.Protocol)
		if traits := admission.TraitsOf(c.Protocol); traits.Memberless { // the server has joined for it, and names no library
			version = traits.Title
		}
		t.Add(id, group, address, kit.Text(version), kit.Text(strings.Join(wishes, ", ")))
	}
}

// consumer shows what the broker knows of a member, and what the member says of itself if it answers.
func (v *view) consumer() (*ui.Page, error) {
	id, threads := v.Param("id"), v.On("threads")
	g, err := v.Manage.Group(v.ctx, v.caller, v.Param("group"))
	if err != nil {
		return nil, err
	}
	p := &ui.Page{
		Title: cmp.Or(id, v.T("Consumer")), Parent: ui.Link{Text: names.ShownGroup(g.Name), URL: at("groups", g.Name)},
		Tabs: []ui.Link{v.Variant("State", "threads", ""), v.Variant("Threads", "threads", "true")},
	}
	p.Add(v.missing(g.Missing), v.stuckMessagesBlock(&g, id))
	if g.Kafka {
		return v.kafkaMember(p, &g, id), nil
	}
	if slices.ContainsFunc(g.Clients, func(c manage.Client) bool { return c.ID == id && admission.TraitsOf(c.Protocol).Memberless }) {
		p.Tabs = nil
		return p.Add(v.queueNotice(g.Name), v.Note("This client does not report its state or its threads. The page of the queue lists its consumers.")), nil
	}
	running, err := v.Manage.Running(v.ctx, v.caller, g.Name, id, threads)
	switch {
	case err != nil:
		return p.Add(v.errorBlock(err)), nil
	case v.On("download"):
		_, _ = io.WriteString(v.download("threads.txt"), running.Threads) // the browser notices
		return nil, nil
	case threads:
		return p.Add(v.threads(running.Threads)), nil
	}
	t := v.Table("Topic", "Queue", "Offset", "Buffered", "Last pull", "Last consumed")
	t.Empty = v.Empty("This member has no queues. The group may have more members than queues.", "")
	switch {
	case running.Properties["protocol"] == admission.GRPC:
		t.Empty = v.Empty("A gRPC consumer receives from all queues.", "")
	case running.Properties["PROP_CONSUME_TYPE"] == clients.ConsumePop:
		t.Empty = v.Empty("A consumer that pops receives from all queues.", "")
	}
	for _, q := range kit.Paged(v.Kit, t, "page", kit.CardRows, running.Queues) {
		t.Add(topicLink(q.Topic), kit.Text(queueName(q.Shard, q.Queue)), kit.Number(q.Committed), kit.Number(q.Cached), kit.Figure(v.Relative(q.LastPull)), kit.Figure(v.Relative(q.LastConsume)))
	}
	return p.Add(v.Card("Queues", t), v.Card("Properties", v.Properties(running.Properties)),
		v.Note("To try a message on this consumer, open the message and choose Consume directly.")), nil
}

// threads shows the stacks of a dump that contain the text searched for, those of message handlers first.
func (v *view) threads(dump string) ui.Block {
	card := v.Card("Threads", v.Filters(v.Hidden("group"), v.Hidden("id"), v.Hidden("threads"), v.Field("Containing", "q", ""))).
		With(v.Link("Download", v.Here("download", "true")))
	stacks := kit.HighestFirst(kit.Containing(strings.Split(dump, "\n\n"), v.Param("q")), func(stack string) float64 {
		if strings.Contains(stack, ".consumeMessage(") || strings.Contains(stack, "client.guarded(") { // Java, Go
			return 1
		}
		return 0
	})
	all := strings.TrimSpace(strings.Join(stacks, "\n\n"))
	if all == "" {
		card.Blocks = append(card.Blocks, v.Empty("This client does not report its threads.", "", "q"))
		return card
	}
	shown, more := ui.Cut(textBytes, all)
	card.Blocks = append(card.Blocks, ui.Code(shown))
	if more {
		card.Blocks = append(card.Blocks, v.Note("Only the start of %s is shown. The download has all of it.", kit.Size(float64(len(all)))))
	}
	return card
}

// clientsWithKey warns of the connected clients that sign with a key, if there are any.
func (v *view) clientsWithKey(user, id string) ui.Block {
	list, err := v.Manage.Clients(v.ctx, v.caller, manage.ClientQuery{Paging: manage.Paging{Limit: kit.FewRows}, User: user, Key: id})
	if err != nil {
		return v.errorBlock(err)
	}
	if len(list.Items) == 0 {
		return v.missing(list.Missing)
	}
	t := v.clientTable()
	v.addClients(t, list.Items)
	t.Summary = v.LeftOut(list.Total - len(list.Items))
	return v.Card("These clients still use the key", t)
}
