package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/operations/messaging"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/message"
)

const (
	previewBytes = 100 // of a body in a list
	tailRefresh  = 2   // seconds
)

func (v *view) messagesPage() *ui.Page {
	topic := v.param("topic")
	p := &ui.Page{
		Title: v.T("Messages"), Lead: v.T("Looking at messages moves no group's offset."),
		Tabs:    []ui.Link{v.tab("Find", at("messages")), v.tab("Live tail", at("messages", "tail"))},
		Actions: []ui.Link{v.sendButton(topic)},
	}
	for i := range p.Tabs {
		p.Tabs[i].URL = with(p.Tabs[i].URL, "topic", topic)
	}
	return p
}

func (v *view) messages() (*ui.Page, error) {
	form := v.filters(v.topicField(), v.field("Message ID", "id", ""), v.field("Key", "key", ""), v.field("Text in the body", "text", ""), v.field("Tag", "tag", ""),
		v.field("SQL92 filter", "sql", ""), v.placeField("From position", "from"), v.placeField("Until position", "until"),
		v.field("Shard", "shard", ""), v.field("Queue", "queue", "").As("number"))
	p := v.messagesPage().Add(panel(form, ui.Note(v.placeHint())))
	q := manage.MessageQuery{
		Paging: v.paging(), ID: v.param("id"), Key: v.param("key"), Tag: v.param("tag"), SQL: v.param("sql"),
		From: v.place("from"), Until: v.place("until"), Shard: v.param("shard"),
	}
	if queue := v.optional("queue"); queue != nil {
		q.Queue = []int32{*queue}
	}
	switch topic := v.param("topic"); {
	case v.badInput != nil:
		return p.Add(v.fail(v.badInput)), nil
	case topic != "" && v.param("text") != "":
		return p.Add(v.bodySearch(topic, q)...), nil
	case topic != "":
		return p.Add(v.messageList(q)...), nil
	case q.Tag+q.SQL+q.Shard+v.param("text")+v.param("queue") != "":
		return p.Add(v.fail(v.invalid("Name a topic. Only a message ID, a key and times work without one."))), nil
	case q.ID+q.Key == "":
		return p.Add(panel(v.empty("Name a topic to see its newest messages. A message ID or a key is found in all topics.", "metaq message get --key order-17"))), nil
	}
	return v.inAllTopics(p, q)
}

// inAllTopics shows the messages with an ID or key, or leads to the only one with an ID.
func (v *view) inAllTopics(p *ui.Page, q manage.MessageQuery) (*ui.Page, error) {
	found, err := v.Manage.FindMessages(v.ctx, v.caller, manage.FindQuery{ID: q.ID, Key: q.Key, From: q.From, Until: q.Until, Limit: pageRows, BodyLimit: previewBytes})
	if err != nil {
		return p.Add(v.fail(err)), nil
	}
	if q.ID != "" && len(found.Items) == 1 && len(found.Missing) == 0 {
		return v.redirect(messageAt(found.Items[0].Ref))
	}
	t := v.table("Stored at", "Topic", "Tag", "Keys", "Body", "Size")
	t.Empty = v.empty("No topic has such a message. Its topic may have deleted it already.", "")
	for _, m := range slices.Backward(found.Items) {
		t.Add(v.messageLink(&m), topicLink(m.Topic).Noting(m.Properties[message.PropertyRealTopic]), text(ui.Clip(previewBytes, m.Tag)), keysOf(&m), preview(&m),
			figure(size(float64(m.Size))))
	}
	if len(t.Rows) == pageRows {
		t.Summary = v.T("Only the newest %s are shown.", count(pageRows))
	}
	return p.Add(v.missing(found.Missing, t), panel(t)), nil
}

// bodySearch shows the next messages that contain a text, and how far the search has come.
func (v *view) bodySearch(topic string, q manage.MessageQuery) []ui.Block {
	q.BodyLimit = previewBytes
	found, err := v.Manage.SearchBodies(v.ctx, v.caller, topic, manage.BodyQuery{MessageQuery: q, Text: v.param("text")})
	if err != nil {
		return []ui.Block{v.fail(err)}
	}
	t := v.messageTable(found.Items)
	t.Empty = v.empty("No further message contains this text.", "")
	all := found.Searched + found.Remaining
	share := 1 - float64(found.Remaining)/float64(max(all, 1))
	progress := ui.Cell{Text: v.T("%s of %s messages, the oldest first", count(found.Searched), count(all)), Share: &share}
	return []ui.Block{v.missing(found.Missing, t), panel(ui.Facts{v.fact("Searched", progress)}, v.continued(t, found.Next, 0))}
}

func (v *view) messageTable(list []manage.Message) *ui.Table {
	t := v.table("Stored at", "Queue", "Tag", "Keys", "Body", "Size")
	for i := range list {
		m := &list[i]
		t.Add(v.messageLink(m), text(queueName(m.Shard, m.Queue)).Noting(v.T("offset %s", count(m.Offset))), text(ui.Clip(previewBytes, m.Tag)), keysOf(m),
			preview(m), figure(size(float64(m.Size))))
	}
	return t
}

func (v *view) tail() (*ui.Page, error) {
	form := v.filters(v.topicField().Needed(), v.field("Tag", "tag", ""), v.field("SQL92 filter", "sql", ""))
	form.Submit.Text = v.T("Follow")
	q := manage.MessageQuery{Paging: manage.Paging{Limit: pageRows}, Tag: v.param("tag"), SQL: v.param("sql")}
	p := v.messagesPage().Add(panel(form)).Add(v.messageList(q)...)
	if v.param("topic") != "" && v.status == http.StatusOK {
		p.Refresh = tailRefresh
	}
	return p, nil
}

// messageList shows what a query finds in the chosen topic.
func (v *view) messageList(q manage.MessageQuery) []ui.Block {
	topic := v.param("topic")
	if v.badInput != nil {
		return []ui.Block{v.fail(v.badInput)}
	}
	if topic == "" {
		return []ui.Block{panel(v.empty("Name a topic to see its newest messages.", "metaq message tail --topic orders"))}
	}
	q.BodyLimit = previewBytes
	found, err := v.Manage.Search(v.ctx, v.caller, topic, q)
	if err != nil {
		return []ui.Block{v.fail(err)}
	}
	t := v.messageTable(found.Items)
	t.Empty = v.empty("This topic has no messages.", sendCommand(topic), "id", "key", "tag", "sql", "from", "until", "shard", "queue")
	if q.From+q.Until+q.Cursor != "" && q.ID+q.Key == "" {
		v.continued(t, found.Next, 0)
	} else if slices.Reverse(t.Rows); len(t.Rows) == pageRows {
		t.Summary = v.T("Only the newest %s are shown.", count(pageRows))
	}
	if found.GaveUp {
		t.Empty = v.empty("None of the newest messages matches.", "")
		t.Summary = v.T("Only the newest %s messages were searched. Older ones are left out, even if they match.", count(found.Examined))
		t.Pages = []ui.Link{v.link("Search from the start", with(at("messages")+"?"+v.r.URL.RawQuery, "from", "earliest"))}
	}
	return []ui.Block{v.missing(found.Missing, t), panel(t)}
}

func (v *view) messageLink(m *manage.Message) ui.Cell { return v.when(m.Stored).To(messageAt(m.Ref)) }

func keysOf(m *manage.Message) ui.Cell { return text(ui.Clip(previewBytes, strings.Join(m.Keys, " "))) }

func preview(m *manage.Message) ui.Cell {
	body := cmp.Or(m.Body, m.BodyGBK)
	if body == "" {
		body = ui.Clip(previewBytes, fmt.Sprintf("% x", m.Bytes()))
	} else if m.Truncated {
		body += "…"
	}
	return mono(body)
}

func (v *view) send() (*action, error) {
	topic := v.param("topic")
	out := messaging.Outgoing{
		Body: new(strings.ReplaceAll(v.r.Form.Get("body"), "\r\n", "\n")), // browsers send every line break so
		Tag:  v.param("tag"), Keys: strings.Fields(v.param("keys")), OrderKey: v.param("order-key"), Properties: v.pairs("properties", nil),
		DelayMillis: 1000 * v.whole("delay"),
	}
	a := &action{
		title: v.T("Send a message"), back: with(at("messages"), "topic", topic),
		effect: v.T("Stores a real message. Every group that subscribes to the topic gets it."), undo: v.T("Only a delayed message can be recalled, until it is due."),
		fields: []ui.Field{
			v.topicField().Needed(), v.field("Body", "body", "").As("textarea").Needed(), v.field("Tag", "tag", ""),
			v.field("Keys", "keys", "").Hinting(v.T("Separated by spaces. The message can be found by each.")), v.field("Order key", "order-key", ""),
			v.numberField("Delay in seconds", "delay", 0), v.pairsField("Properties", "properties", nil),
		},
	}
	a.do = func() error {
		sent, err := v.Messaging.Send(v.ctx, v.caller, topic, out)
		a.then = messageAt(sent.Ref)
		return err
	}
	return a, nil
}
