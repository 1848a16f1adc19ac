package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

var (
	bindingStates = map[routing.State]kit.Phrase{
		routing.Active: "Active", routing.Starting: "Starting", routing.Waiting: "Copies wait", routing.Paused: "Paused", routing.Stopped: "Stopped",
		routing.AwaitingConsent: "Needs consent",
	}
	bindingTones = map[routing.State]ui.Tone{
		routing.Active: ui.Good, routing.Starting: ui.Neutral, routing.Waiting: ui.Warn, routing.Paused: ui.Warn, routing.Stopped: ui.Bad, routing.AwaitingConsent: ui.Warn,
	}
	exchangeTypes = map[string]kit.Phrase{
		"direct": "Direct exchange", "fanout": "Fanout exchange", "topic": "Topic exchange", "headers": "Headers exchange", "selector": "Selector exchange",
	}
)

func shownNode(n graph.Node) string {
	if n.IsTopic() {
		return names.ShownTopic(string(n))
	}
	return string(n)
}

// routingOf is the page with the ways through a topic or an exchange.
func routingOf(n graph.Node) string { return kit.With(at("routing"), "of", shownNode(n)) }

func (v *view) isRouted(topic string) bool {
	return len(v.Routing.BindingsOf(topic)) > 0
}

func bindingAt(name string) string { return at("routing", "bindings", name) }

// declaredAs returns the name by which AMQP's clients know a topic or an exchange, and a remark on its virtual host. Both are empty if the
// stored name says as much.
func (v *view) declaredAs(n graph.Node) (name, remark string) {
	var host string
	var differs bool
	if stored, isExchange := n.Exchange(); isExchange {
		host, name, differs = queues.DeclaredExchange(stored)
	} else if q := v.Queues.OfTopic(stored); q != nil {
		host, name, differs = q.Host, q.Name, q.Name != shownNode(n)
	}
	if !differs {
		return "", ""
	}
	return name, v.T("vhost %s", host)
}

// nodeCell links to the ways through a node, under its declared name if it has one.
func (v *view) nodeCell(n graph.Node, stored string) ui.Cell {
	name, remark := v.declaredAs(n)
	return kit.Text(cmp.Or(name, stored)).To(routingOf(n)).WithNote(remark)
}

func (v *view) nodeLink(n graph.Node) ui.Cell { return v.nodeCell(n, shownNode(n)) }

func (v *view) routingPage(tab kit.Phrase) *ui.Page {
	p := v.LivePage("Routing", "Bindings copy messages from topics and exchanges to others.")
	link := func(title kit.Phrase, path ...string) ui.Link {
		l := v.Tab(title, at(path...))
		l.Current = title == tab
		return l
	}
	p.Tabs = []ui.Link{
		link("Graph", "routing"), link("Bindings", "routing", "bindings"), link("Exchanges", "routing", "exchanges"), link("Where would it go?", "routing", "explain"),
	}
	p.Actions = []ui.Link{
		v.button(admission.Create, "", "Create an exchange", at("routing", "exchanges-new")),
		v.button(admission.Bind, ui.Accent, "Create a binding", kit.With(at("routing", "bindings-new"), "from", v.Param("of"))),
	}
	return p
}

func (v *view) routing() (*ui.Page, error) {
	of := graph.Node(v.Param("of"))
	picture, err := v.Routing.Picture(v.ctx, v.caller, routing.PictureQuery{Of: of})
	p, form := v.routingPage("Graph"), v.Filters(v.Field("Topic, or exchange:NAME", "of", ""))
	switch {
	case err != nil && of == "":
		return nil, err
	case err != nil:
		return p.Add(kit.Panel(form), v.errorBlock(err)), nil
	case len(picture.Nodes) == 0:
		return p.Add(kit.Panel(v.Empty("There are no bindings.", "metaq route bind orders orders-eu --tags eu"))), nil
	}
	var fans []*fan
	if len(picture.Bindings) > maxUnfolded && !v.On("all") {
		fans = foldFans(&picture, graph.Node(names.StoredTopic(string(of))), of)
	}
	card := kit.Panel(form, v.drawPicture(&picture, fans))
	if len(fans) > 0 {
		p.Actions = slices.Insert(p.Actions, 0, v.Link("Draw each binding", kit.With(at("routing"), "of", string(of), "all", "true")))
	}
	if picture.Omitted > 0 {
		card.Blocks = append(card.Blocks, ui.Note(v.LeftOut(picture.Omitted)))
	}
	card.Blocks = append(card.Blocks, v.Note("Topics are square, exchanges round, and groups dashed. A binding stands on its arrow, with its copies a second and its lag."))
	return p.Add(v.missing(picture.Missing), card), nil
}

func (v *view) bindingState(b *routing.Binding) ui.Cell {
	return v.Badge(bindingTones[b.State], bindingStates[b.State])
}

func (v *view) bindings() (*ui.Page, error) {
	list, err := v.Routing.Bindings(v.ctx, v.caller, routing.BindingQuery{Paging: v.paging(), Of: graph.Node(v.Param("of")), Search: v.Param("q")})
	if err != nil {
		return nil, err
	}
	t := v.Table("Binding", "Source", "Destination", "State", "Copies", "Lag", "Dead letters")
	t.Empty = v.Empty("There are no bindings.", "metaq route list", "q", "of")
	for i := range list.Items {
		b, lag := &list.Items[i], kit.Figure("")
		if b.From.IsTopic() {
			lag = kit.Number(b.Lag)
		}
		t.Add(kit.Text(b.Name).To(bindingAt(b.Name)).WithNote(ui.Clip(previewBytes, b.Filter.String())), v.nodeLink(b.From), v.nodeLink(b.To), v.bindingState(b),
			kit.Figure(kit.Rate(b.Rate)), lag, v.bindingLetters(b))
	}
	form := v.Filters(v.Field("Name", "q", ""), v.Field("Topic, or exchange:NAME", "of", ""))
	return v.routingPage("Bindings").Add(v.missing(list.Missing), kit.Panel(form, v.Continued(t, list.Next, list.Total))), nil
}

func (v *view) bindingLetters(b *routing.Binding) ui.Cell {
	if b.DeadLetters == 0 {
		return kit.Number(0)
	}
	return kit.Number(b.DeadLetters).To(at("dead-letters", b.DeadLetterGroup))
}

func (v *view) binding() (*ui.Page, error) {
	b, err := v.Routing.Binding(v.ctx, v.caller, v.name())
	if err != nil {
		return nil, err
	}
	address, mayChange := bindingAt(b.Name), v.Routing.MayChange(v.caller, b.Name)
	p := &ui.Page{Title: b.Name, Lead: shownNode(b.From) + " → " + shownNode(b.To), Parent: v.Link("Routing", at("routing")), Refresh: kit.Refresh}
	p.Actions = []ui.Link{
		v.buttonIf(v.Routing.MayConsent(v.caller, &b), ui.Accent, "Agree", address+"/consent"), v.buttonIf(mayChange && b.Paused, ui.Accent, "Resume", address+"/resume"),
		v.buttonIf(mayChange && !b.Paused, "", "Pause", address+"/pause"), v.buttonIf(mayChange && v.mayAdopt(&b), "", "Edit", address+"/edit"),
		v.buttonIf(mayChange, ui.Bad, "Remove", address+"/remove"),
	}
	p.Add(v.missing(b.Missing))
	if b.Problem != "" {
		p.Add(ui.Notice{Tone: bindingTones[b.State], Title: v.T(bindingStates[b.State]), Text: names.ShownInText(b.Problem)})
	}
	creator := v.Fact("Acts with the rights of", kit.Text(b.Creator))
	if b.Declared {
		creator = v.Fact("Declared by", kit.Text(b.Creator))
	}
	facts := ui.Facts{
		v.Fact("State", v.bindingState(&b)), v.Fact("Source", v.nodeLink(b.From)), v.Fact("Destination", v.nodeLink(b.To)),
		v.Fact("Filter", kit.Mono(b.Filter.String())), creator, v.Fact("Created", v.When(b.Created)),
		v.Fact("Copies", kit.Figure(kit.Rate(b.Rate))), v.Fact("Dead letters", v.bindingLetters(&b)),
	}
	if b.From.IsTopic() {
		facts = append(facts, v.Fact("Lag", kit.Number(b.Lag)), v.Fact("Oldest waiting message", v.Age(b.LagMillis)), v.Fact("Deleted before it was forwarded", kit.Number(b.Lost)))
	}
	return p.Add(kit.Panel(facts), v.recentChanges("History", "binding", b.Name)), nil
}

// mayAdopt reports whether a binding could act with the caller's rights, as it does after an edit.
func (v *view) mayAdopt(b *routing.Binding) bool {
	if owner := v.Approval.Owner(approval.Topic, string(b.To)); owner != "" && b.State != routing.AwaitingConsent && !v.mayOwned(admission.Consent, owner) {
		return false // the owner has agreed to the binding as it is
	}
	permits := func(action admission.Action, n graph.Node) bool {
		return v.Manage.Permits(v.caller, action, n.Resource())
	}
	return permits(admission.Bind, b.From) && permits(admission.Consume, b.From) && permits(admission.Use, b.From) && permits(admission.Send, b.To) && permits(admission.Use, b.To)
}

func (v *view) exchangeType(t graph.Type, delayed bool) string {
	if delayed {
		return v.T("%s, delayed", v.Named(exchangeTypes, string(t)))
	}
	return v.Named(exchangeTypes, string(t))
}

func (v *view) exchanges() (*ui.Page, error) {
	list, err := v.Routing.Exchanges(v.ctx, v.caller, v.paging())
	if err != nil {
		return nil, err
	}
	t := v.Table("Exchange", "Type", "Bindings", "Alternate", "Actions")
	t.Empty = v.Empty("There are no exchanges. A binding between two topics needs none.", "metaq route exchange create events --type topic")
	for _, e := range list.Items {
		address := at("routing", "exchanges", e.Name)
		t.Add(v.nodeCell(graph.ExchangeNode(e.Name), e.Name), kit.Text(v.exchangeType(e.Type, e.Delayed)), kit.Number(e.Bindings), kit.Text(e.Alternate),
			kit.Buttons(v.button(admission.Change, "", "Edit", address+"/edit"), v.button(admission.Delete, ui.Bad, "Delete", address+"/delete")))
	}
	return v.routingPage("Exchanges").Add(kit.Panel(v.Continued(t, list.Next, list.Total))), nil
}

// explainAt is the page that says where a stored message would go.
func explainAt(m manage.Ref) string {
	return kit.With(at("routing", "explain"), "shard", m.Shard, "position", kit.Digits(m.Position))
}

func (v *view) explainRouting() (*ui.Page, error) {
	p := v.routingPage("Where would it go?")
	form := v.Filters(v.Field("Topic, or exchange:NAME", "from", ""), v.Field("Tag", "tag", ""), v.PairsField("Properties", "properties", nil), v.Field("Or the ID of a stored message", "id", ""))
	p.Refresh, form.Submit.Text = 0, v.T("Show")
	p.Add(kit.Panel(form))
	q, err := v.routingQuestion()
	if err == nil && q.From == "" && q.Message == nil {
		return p, nil
	}
	var a routing.Answer
	if err = cmp.Or(err, v.BadInput); err == nil {
		a, err = v.Routing.Explain(v.ctx, v.caller, q)
	}
	if err != nil {
		return p.Add(v.errorBlock(err)), nil
	}
	t := v.Table("Source", "Topic", "Bindings", "Problem")
	t.Empty = v.Empty("No binding leads this message to a topic.", "metaq route explain")
	for _, way := range kit.Paged(v.Kit, t, "page", kit.PageRows, a.Copies) {
		t.Add(v.nodeLink(way.From), topicLink(way.Topic), kit.Text(strings.Join(way.Bindings, " → ")).To(bindingAt(way.Bindings[len(way.Bindings)-1])), kit.Prose(way.Problem))
	}
	card := v.Card("Copies", t)
	if q.Message != nil {
		card.Actions = []ui.Link{v.Link("Message", messageAt(*q.Message))}
	}
	if a.More {
		card.Blocks = append(card.Blocks, ui.Note(v.T("The list stops at %s copies.", kit.Count(len(a.Copies)))))
	}
	return p.Add(card), nil
}

func (v *view) routingQuestion() (routing.Question, error) {
	q := routing.Question{From: graph.Node(v.Param("from")), Tag: v.Param("tag"), Properties: v.Pairs("properties", nil)}
	switch {
	case v.Param("id") != "":
		m, err := v.Browse.FindMessage(v.ctx, v.caller, v.Param("id"), "")
		q.Message = &m.Ref
		return q, err
	case v.Param("position") != "":
		ref, err := v.parseRef(v.Param("shard"), v.Param("position"))
		q.Message = &ref
		return q, err
	}
	return q, nil
}
