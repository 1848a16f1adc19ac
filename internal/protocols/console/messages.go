package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/message"
)

const (
	previewBytes = 100 // bytes of a body that a list shows
	tailRefresh  = 2   // seconds
)

func (v *view) messagesPage() *ui.Page {
	topic := v.Param("topic")
	p := &ui.Page{
		Title: v.T("Messages"), Lead: v.T("Looking at messages moves no group's offset."),
		Tabs:    []ui.Link{v.Tab("Find", at("messages")), v.Tab("Live tail", at("messages", "tail"))},
		Actions: []ui.Link{v.sendButton(topic)},
	}
	for i := range p.Tabs {
		p.Tabs[i].URL = kit.With(p.Tabs[i].URL, "topic", topic)
	}
	return p
}

func (v *view) messages() (*ui.Page, error) {
	form := v.Filters(v.topicField(), v.Field("Message ID", "id", ""), v.Field("Key", "key", ""), v.Field("Text in the body", "text", ""),
		v.Field("In the JSON field", "field", ""), v.Field("Tag", "tag", ""), v.Field("SQL92 filter", "sql", ""), v.positionField("From time or offset", "from"), v.positionField("Until time or offset", "until"),
		v.Field("Shard", "shard", ""), v.Field("Queue", "queue", "").As("number"))
	p := v.messagesPage().Add(kit.Panel(form, ui.Note(v.QueuePositionHint())))
	q := browse.MessageQuery{
		Paging: v.paging(), ID: v.Param("id"), Key: v.Param("key"), Tag: v.Param("tag"), SQL: v.Param("sql"),
		From: v.QueuePosition("from"), Until: v.QueuePosition("until"), Shard: v.Param("shard"),
	}
	if queue := v.Optional("queue"); queue != nil {
		q.Queue = []int32{*queue}
	}
	switch topic := v.Param("topic"); {
	case v.BadInput != nil:
		return p.Add(v.fail(v.BadInput)), nil
	case v.Param("field") != "" && v.Param("text") == "":
		return p.Add(v.fail(v.Invalid("Enter the value of the field as the text in the body."))), nil
	case topic != "" && (v.Param("text") != "" || v.Param("older") != "" && q.ID+q.Key != ""):
		return p.Add(v.bodySearch(topic, q)...), nil
	case topic != "":
		return p.Add(v.messageList(q)...), nil
	case q.Tag+q.SQL+q.Shard+v.Param("text")+v.Param("queue") != "":
		return p.Add(v.fail(v.Invalid("Name a topic. Only a message ID, a key and times work without one."))), nil
	case q.ID+q.Key == "":
		return p.Add(kit.Panel(v.Empty("Name a topic to see its newest messages. A message ID or a key is found in all topics.", "metaq message get --key order-17"))), nil
	}
	return v.inAllTopics(p, q)
}

// inAllTopics shows the messages with an ID or key, or leads to the only one with an ID.
func (v *view) inAllTopics(p *ui.Page, q browse.MessageQuery) (*ui.Page, error) {
	found, err := v.Browse.FindMessages(v.ctx, v.caller,
		browse.FindQuery{ID: q.ID, Key: q.Key, From: q.From, Until: q.Until, Limit: kit.PageRows, BodyLimit: previewBytes})
	if err != nil {
		return p.Add(v.fail(err)), nil
	}
	if q.ID != "" && len(found.Items) == 1 && len(found.Missing) == 0 {
		return v.redirect(messageAt(found.Items[0].Ref))
	}
	t := v.Table("Stored at", "Topic", "Tag", "Keys", "Body", "Size")
	t.Empty = v.Empty("No topic has such a message. Its topic may have deleted it already.", "")
	for _, m := range slices.Backward(found.Items) {
		topic := topicLink(m.Topic).WithNote(names.ShownTopic(m.Properties[message.PropertyRealTopic]))
		t.Add(v.messageLink(&m), topic, kit.Text(ui.Clip(previewBytes, m.Tag)), keysOf(&m), v.preview(&m), kit.Figure(kit.Size(float64(m.Size))))
	}
	if len(t.Rows) == kit.PageRows {
		t.Summary = v.T("Only the newest %s are shown.", kit.Count(kit.PageRows))
	}
	return p.Add(v.missing(found.Missing, t), kit.Panel(t)), nil
}

// bodySearch shows the next messages that contain a text, or else those older than the log that have an ID or key, and how far the search has come.
func (v *view) bodySearch(topic string, q browse.MessageQuery) []ui.Block {
	q.BodyLimit = previewBytes
	found, err := v.Browse.SearchBodies(v.ctx, v.caller, topic,
		browse.BodyQuery{MessageQuery: q, Text: v.Param("text"), Field: v.Param("field")})
	if err != nil {
		return []ui.Block{v.fail(err)}
	}
	t := v.messageTable(found.Items)
	t.Empty = v.Empty("No further message contains this text.", "")
	if v.Param("text") == "" {
		t.Empty = v.Empty("No further message has this ID or key.", "")
	}
	all := found.Searched + found.Remaining
	share := 1 - float64(found.Remaining)/float64(max(all, 1))
	progress := ui.Cell{Text: v.T("%s of %s messages, the oldest first", kit.Count(found.Searched), kit.Count(all)), Share: &share}
	return []ui.Block{v.missing(found.Missing, t), kit.Panel(ui.Facts{v.Fact("Searched", progress)}, v.Continued(t, found.Next, 0))}
}

func (v *view) messageTable(list []browse.Message) *ui.Table {
	t := v.Table("Stored at", "Queue", "Tag", "Keys", "Body", "Size")
	for i := range list {
		m := &list[i]
		t.Add(v.messageLink(m), kit.Text(queueName(m.Shard, m.Queue)).WithNote(v.T("offset %s", kit.Count(m.Offset))), kit.Text(ui.Clip(previewBytes, m.Tag)), keysOf(m),
			v.preview(m), kit.Figure(kit.Size(float64(m.Size))))
	}
	return t
}

func (v *view) tail() (*ui.Page, error) {
	form := v.Filters(v.topicField().Needed(), v.Field("Tag", "tag", ""), v.Field("SQL92 filter", "sql", ""))
	form.Submit.Text = v.T("Follow")
	q := browse.MessageQuery{Paging: manage.Paging{Limit: kit.PageRows}, Tag: v.Param("tag"), SQL: v.Param("sql")}
	p := v.messagesPage().Add(kit.Panel(form)).Add(v.messageList(q)...)
	if v.Param("topic") != "" && v.status == http.StatusOK {
		p.Refresh = tailRefresh
	}
	return p, nil
}

// messageList shows what a query finds in the chosen topic.
func (v *view) messageList(q browse.MessageQuery) []ui.Block {
	topic := v.Param("topic")
	if v.BadInput != nil {
		return []ui.Block{v.fail(v.BadInput)}
	}
	if topic == "" {
		return []ui.Block{kit.Panel(v.Empty("Name a topic to see its newest messages.", "metaq message tail --topic orders"))}
	}
	q.BodyLimit = previewBytes
	found, err := v.Browse.Search(v.ctx, v.caller, topic, q)
	if err != nil {
		return []ui.Block{v.fail(err)}
	}
	t := v.messageTable(found.Items)
	t.Empty = v.Empty("This topic has no messages.", sendCommand(topic), "id", "key", "tag", "sql", "from", "until", "shard", "queue")
	if q.From+q.Until+q.Cursor != "" && q.ID+q.Key == "" {
		v.Continued(t, found.Next, 0)
	} else {
		slices.Reverse(t.Rows)
		if len(t.Rows) == kit.PageRows {
			t.Summary = v.T("Only the newest %s are shown.", kit.Count(kit.PageRows))
		}
	}
	if found.GaveUp {
		t.Empty = v.Empty("None of the newest messages matches.", "")
		t.Summary = v.T("Only the newest %s messages were searched. Older ones are left out, even if they match.", kit.Count(found.Examined))
		t.Pages = []ui.Link{v.Link("Search from the start", kit.With(at("messages")+"?"+v.r.URL.RawQuery, "from", "earliest"))}
	}
	if q.ID+q.Key != "" && v.Browse.OutlivesLog(topic) {
		t.Empty = v.Empty("No message in the log has this ID or key.", "")
		t.Summary = v.T("Messages that are older than the log were not searched.")
		t.Pages = []ui.Link{v.Link("Search them", kit.With(at("messages")+"?"+v.r.URL.RawQuery, "older", "1"))}
	}
	return []ui.Block{v.missing(found.Missing, t), kit.Panel(t)}
}

func (v *view) messageLink(m *browse.Message) ui.Cell { return v.When(m.Stored).To(messageAt(m.Ref)) }

func keysOf(m *browse.Message) ui.Cell {
	return kit.Text(ui.Clip(previewBytes, strings.Join(m.Keys, " ")))
}

func (v *view) preview(m *browse.Message) ui.Cell {
	if m.Hidden {
		return kit.Text(v.T("(hidden)"))
	}
	body := cmp.Or(m.Body, m.BodyGBK)
	if body == "" {
		body = ui.Clip(previewBytes, fmt.Sprintf("% x", m.Bytes()))
	} else if m.Truncated {
		body += "…"
	}
	return kit.Mono(body)
}

func (v *view) send() (*action, error) {
	topic := v.Param("topic")
	out := messaging.Outgoing{
		Body: new(strings.ReplaceAll(v.r.Form.Get("body"), "\r\n", "\n")), // browsers send every line break so
		Tag:  v.Param("tag"), Keys: strings.Fields(v.Param("keys")), OrderKey: v.Param("order-key"), Properties: v.Pairs("properties", nil),
		DelayMillis: 1000 * v.IntOrZero("delay"),
	}
	a := &action{
		title: v.T("Send a message"), back: kit.With(at("messages"), "topic", topic),
		effect: v.T("Stores a real message. Every group that subscribes to the topic gets it."), undo: v.T("Only a delayed message can be recalled, until it is due."),
		fields: []ui.Field{
			v.topicField().Needed(), v.Field("Body", "body", "").As("textarea").Needed(), v.Field("Tag", "tag", ""),
			v.Field("Keys", "keys", "").WithHint(v.T("Separated by spaces. The message can be found by each.")), v.Field("Order key", "order-key", ""),
			v.NumberField("Delay in seconds", "delay", 0), v.PairsField("Properties", "properties", nil),
		},
	}
	a.do = func() error {
		sent, err := v.Messaging.Send(v.ctx, v.caller, topic, out)
		a.then = v.sentTo(sent)
		return err
	}
	return a, nil
}
