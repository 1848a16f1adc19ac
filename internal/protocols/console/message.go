package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/gbk"
	"github.com/metaqio/metaq/internal/base/jsonout"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/message"
)

// How much of a body or a thread dump a page shows.
const (
	textBytes = 32 << 10
	hexBytes  = 4 << 10
)

func (v *view) chosenMessage() (browse.Message, error) {
	ref, err := v.ref()
	if err != nil {
		return browse.Message{}, err
	}
	return v.Browse.Message(v.ctx, v.caller, ref)
}

// wholeMessage returns the message that the URL names, including the body, for a download.
func (v *view) wholeMessage() (browse.Message, error) {
	ref, err := v.ref()
	if err != nil {
		return browse.Message{}, err
	}
	return v.Browse.WholeMessage(v.ctx, v.caller, ref)
}

func (v *view) message() (*ui.Page, error) {
	m, err := v.chosenMessage()
	if err != nil {
		return nil, err
	}
	address := messageAt(m.Ref)
	p := &ui.Page{Title: v.T("Message"), Lead: ui.Clip(200, m.ID), Parent: ui.Link{Text: names.ShownTopic(m.Topic), URL: kit.With(at("messages"), "topic", m.Topic)}}
	group, dead := strings.CutPrefix(m.Topic, message.DLQPrefix)
	if !message.IsSystemTopic(m.Topic) && !message.IsRetryTopic(m.Topic) {
		again := m.Compression == "" && !m.Hidden && v.maySend(m.Topic)
		if dead {
			again = v.may(admission.Redeliver) && v.DeadLetters.CanResend(v.caller, group) && !v.resending(group)
		}
		p.Actions = []ui.Link{v.buttonIf(v.mayConsumeDirectly() && !m.Hidden, "", "Consume directly", address+"/consume"), v.buttonIf(again, "", "Send again", address+"/resend")}
	}
	p.Actions = append(p.Actions, v.buttonIf(!m.Hidden && v.isRouted(m.Topic), "", "Where would it go?", explainAt(m.Ref)))
	if m.State == letters.New {
		p.Actions = append(p.Actions, v.button(admission.Redeliver, "", "Dismiss", kit.With(at("dead-letters", group, "dismiss"), "letter", letterName(m.Ref))))
	}
	details := ui.Facts{
		v.Fact("Topic", topicName(m.Topic).To(v.existingAt("topic", m.Topic))), v.Fact("Queue", kit.Text(queueName(m.Shard, m.Queue))), v.Fact("Offset", kit.Number(m.Offset)),
		v.Fact("Tag", kit.Text(m.Tag)), v.Fact("Keys", keysOf(&m)), v.Fact("Stored at", kit.Text(kit.Stamp(m.Stored))),
		v.Fact("Size", kit.Text(kit.Size(float64(m.Size)))), v.Fact("Offset ID", kit.Mono(m.OffsetID)),
	}
	if partition := v.partition(&m); partition != nil {
		details = slices.Insert(details, 2, v.Fact("Kafka partition", kit.Text(kit.Digits(*partition))))
	}
	if m.State != "" {
		details = append(details, v.Fact("Dead letter", v.letterBadge(m.State).To(kit.With(at("dead-letters", group), "state", string(m.State)))))
	}
	body, properties := v.contents(&m)
	return p.Add(body, v.journey(m.Ref), ui.Columns{v.Card("Details", details), properties}), nil
}

// partition is the number under which Kafka's clients know the queue of a message; nil if it has none.
func (v *view) partition(m *browse.Message) *int32 {
	if v.Manage.SystemTopics()(m.Topic) {
		return nil
	}
	t, _ := v.Manage.Topic(v.ctx, v.caller, m.Topic) // a deleted topic has no partitions
	for _, q := range t.Queues {
		if q.Shard == m.Shard && q.Queue == m.Queue {
			return q.Partition
		}
	}
	return nil
}

// contents returns the cards with the body and the properties of a message.
func (v *view) contents(m *browse.Message) (body, properties ui.Block) {
	if m.Hidden {
		return v.Card("Body", v.Note("The body is hidden. It needs the right to subscribe to the topic, or ownership of it (setting restrict-bodies).")),
			v.Card("Properties", v.messageProperties(m.Properties), v.Note("User properties are hidden."))
	}
	address := messageAt(m.Ref)
	viewers := ui.Links{
		v.Variant("Automatic", "as", ""), v.Variant("Text", "as", "text"), v.Variant("JSON", "as", "json"), v.Variant("GBK", "as", "gbk"), v.Variant("Hex", "as", "hex"),
	}
	content, charset := v.decoded(m)
	code, remark := v.body(content, v.Param("as"))
	return v.Card("Body", viewers, code, charset, remark).With(v.Link("Download", address+"/body")),
		v.Card("Properties", v.messageProperties(m.Properties), v.Note("Long values are cut. The download has the whole message.")).With(v.Link("Download JSON", address+"/json"))
}

// decoded returns a body as the chosen viewer wants it: converted from GBK if the reader asks for that, or if it looks like GBK. The remark may be nil.
func (v *view) decoded(m *browse.Message) (body []byte, remark ui.Block) {
	converted := v.Note("Converted from GBK. The download has the bytes as they were sent.")
	switch viewer := v.Param("as"); {
	case viewer == "gbk":
		return gbk.Decode(m.Bytes()), converted
	case viewer != "hex" && m.BodyGBK != "":
		return []byte(m.BodyGBK), converted
	}
	return m.Bytes(), nil
}

// body shows the start of a body in a viewer, or in the one that suits it. The remark may be nil.
func (v *view) body(body []byte, viewer string) (code ui.Code, remark ui.Block) {
	cut := v.Note("Only the start of %s is shown. The download has all of it.", kit.Size(float64(len(body))))
	if viewer == "hex" || viewer == "" && (!utf8.Valid(body) || bytes.IndexByte(body, 0) >= 0) {
		if len(body) > hexBytes {
			remark = cut
		}
		return ui.Code(hex.Dump(kit.Head(body, hexBytes))), remark
	}
	if viewer != "text" && json.Valid(body) {
		body = indented(body)
	} else if viewer == "json" {
		remark = v.Note("This body is not JSON, and is shown as text.")
	}
	shown, more := ui.Cut(textBytes, string(kit.Head(body, textBytes+1)))
	if more {
		remark = cut
	}
	return ui.Code(shown), remark
}

// indented formats JSON, unless that could take much memory: each line grows with the depth of nesting.
func indented(body []byte) []byte {
	var pretty bytes.Buffer
	maxDepth := bytes.Count(body, []byte("[")) + bytes.Count(body, []byte("{"))
	if int64(maxDepth)*int64(len(body)) > 8<<20 || json.Indent(&pretty, body, "", "  ") != nil {
		return body
	}
	return pretty.Bytes()
}

func (v *view) downloadBody() (*ui.Page, error) {
	m, err := v.wholeMessage()
	if err == nil {
		_, _ = v.download("message-" + kit.Digits(m.Position) + ".bin").Write(m.Bytes()) // the browser notices
	}
	return nil, err
}

// downloadMessage gives the whole message, as the HTTP API describes it.
func (v *view) downloadMessage() (*ui.Page, error) {
	m, err := v.wholeMessage()
	if err == nil {
		_ = jsonout.Stream(v.download("message-"+kit.Digits(m.Position)+".json"), m, encodeIndented) // the browser notices
	}
	return nil, err
}

func encodeIndented(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false) // stack traces have <init>, and the file is an attachment
	err := encoder.Encode(value)
	return out.Bytes(), err
}

// resend gives a dead letter back to its group, and sends a copy of any other message.
func (v *view) resend() (*action, error) {
	m, err := v.chosenMessage()
	a := &action{title: v.T("Send again"), subject: m.ID, back: messageAt(m.Ref), undo: v.T("This cannot be undone.")}
	if group, dead := strings.CutPrefix(m.Topic, message.DLQPrefix); dead {
		v.resendLetter(a, group, &m)
		return a, err
	}
	a.effect = v.T("Stores a copy with a new ID in %s. Every group that subscribes to the topic gets it.", names.ShownTopic(m.Topic))
	a.do = func() error {
		sent, err := v.Messaging.SendCopy(v.ctx, v.caller, m.Ref)
		a.then = v.sentTo(sent)
		return err
	}
	return a, err
}

func (v *view) consumeNow() (*action, error) {
	m, err := v.chosenMessage()
	a := &action{
		title: v.T("Consume directly"), subject: m.ID, back: messageAt(m.Ref),
		effect: v.T("Runs the handler of one connected consumer on this message, and shows its result. No offset moves."),
		undo:   v.T("What the handler does cannot be undone from here."),
		fields: []ui.Field{v.Field("Group", "group", "").Needed(), v.Field("Member", "client", "").WithHint(v.T("A client ID. Leave it empty for any member."))},
	}
	a.do = func() error {
		g, err := v.Manage.Group(v.ctx, v.caller, v.Param("group"))
		if err != nil {
			return err
		}
		member := v.Param("client")
		if member == "" && len(g.Clients) > 0 {
			member = g.Clients[0].ID
		}
		result, err := v.Manage.ConsumeNow(v.ctx, v.caller, g.Name, member, m.Ref)
		card := v.Card("The consumer's answer", ui.Facts{v.Fact("Member", kit.Mono(member)), v.Fact("Result", kit.Mono(result.Result)), v.Fact("Duration", v.Age(result.Millis))})
		if result.Remark != "" {
			card.Blocks = append(card.Blocks, ui.Code(ui.Clip(textBytes, result.Remark)))
		}
		a.result = card
		return err
	}
	return a, err
}
