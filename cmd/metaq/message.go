package main

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/lettercmd"
	"github.com/metaqio/metaq/internal/base/gbk"
	"github.com/metaqio/metaq/message"
)

func newMessage() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "message",
		Short:   "Send, consume, find and trace messages",
		Example: "  metaq message send --topic orders --body hello\n  metaq message consume --topic orders --group billing\n  metaq message get --topic orders\n  metaq message tail --topic orders",
	})
	cmd.AddCommand(newMessageSend(), newMessageConsume(), newMessageGet(), newMessageTail(), newMessageTrack(), newMessageTrace(), newMessagePush(), lettercmd.NewResend("message"))
	return cmd
}

// shownMessage is the JSON form of a message. A body that is not UTF-8 is shown as base64, and also as text if it is GBK.
type shownMessage struct{ admin.Message }

// MarshalJSON implements json.Marshaler.
func (m shownMessage) MarshalJSON() ([]byte, error) {
	type plain admin.Message
	out := struct {
		plain
		Body       *string `json:"body,omitempty"`
		BodyBase64 string  `json:"body_base64,omitempty"`
		BodyGBK    string  `json:"body_gbk,omitempty"`
	}{plain: plain(m.Message)}
	if utf8.Valid(m.Body) {
		text := string(m.Body)
		out.Body = &text
	} else {
		out.BodyBase64 = base64.StdEncoding.EncodeToString(m.Body)
		if text, ok := gbk.Text(m.Body, false); ok && m.Packed == "" {
			out.BodyGBK = string(text)
		}
	}
	return json.Marshal(out)
}

func shown(messages []admin.Message) []shownMessage {
	list := make([]shownMessage, 0, len(messages))
	for _, m := range messages {
		list = append(list, shownMessage{m})
	}
	return list
}

// bodyText shows a body in a line of a table.
func bodyText(m *admin.Message, limit int) string {
	body, isGBK := gbk.Text(m.Body, false)
	switch {
	case m.Packed != "":
		return "(compressed: " + m.Packed + ")"
	case utf8.Valid(m.Body):
		body = m.Body
	case !isGBK:
		return "(binary)"
	}
	text := []rune(string(body))
	cut := len(text) > limit
	if cut {
		text = text[:limit]
	}
	for i, r := range text {
		if r < ' ' || r == 0x7F {
			text[i] = ' ' // a terminal must not take it for a command
		}
	}
	if cut {
		return string(text) + "…"
	}
	return string(text)
}

// messageGrid has a row for each message.
func messageGrid(messages []admin.Message) cli.Grid {
	g := cli.Grid{Header: []any{"BROKER", "QUEUE", "OFFSET", "STORED", "TAG", "KEYS", "SIZE", "BODY"}}
	for i := range messages {
		m := &messages[i]
		g.Add(m.Broker, m.Queue.ID, m.Offset, cli.Moment(m.Stored), m.Tag, m.Keys, len(m.Body), bodyText(m, 60))
	}
	return g
}

// deadLetterGrid is messageGrid for dead letters.
func deadLetterGrid(messages []admin.Message) cli.Grid {
	g := cli.Grid{Header: []any{"BROKER", "QUEUE", "OFFSET", "STORED", "ID", "REASON", "TOPIC", "TAG", "KEYS", "SIZE", "BODY"}}
	for i := range messages {
		m := &messages[i]
		g.Add(m.Broker, m.Queue.ID, m.Offset, cli.Moment(m.Stored), cmp.Or(m.ID, m.OffsetID), cli.OrDash(m.Properties[message.PropertyDLQReason]),
			cli.OrDash(m.Properties[message.PropertyRetryTopic]), m.Tag, m.Keys, len(m.Body), bodyText(m, 40))
	}
	return g
}

// topicsGrid is messageGrid for messages of several topics.
func topicsGrid(messages []admin.Message) cli.Grid {
	g := messageGrid(messages)
	g.Header = append([]any{"TOPIC", "ID"}, g.Header...)
	for i, m := range messages {
		g.Rows[i] = append([]any{m.Topic, cmp.Or(m.ID, m.OffsetID)}, g.Rows[i]...)
	}
	return g
}
