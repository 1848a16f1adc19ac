package browse

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// FindQuery selects messages of any topic.
type FindQuery struct {
	ID        string `query:"id" maxLength:"1000" doc:"A unique key or an offset ID."`
	Key       string `query:"key" maxLength:"1000"`
	From      string `query:"from" maxLength:"64" example:"2h" doc:"An RFC 3339 time, or an age like 90m or 2d."`
	Until     string `query:"until" maxLength:"64" example:"latest" doc:"The same; it is excluded."`
	Limit     int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	BodyLimit int    `query:"body_limit" minimum:"0" doc:"Cut bodies at so many bytes."`
}

// findOp asks the index of keys for the newest messages in all topics.
var findOp = manage.DefineRead("find", func(ctx context.Context, s manage.Shard, q *Scan) ([]Message, error) {
	query := search.Query{Key: cmp.Or(q.ID, q.Key), Kind: search.KindOfKey(q.Key), Begin: q.Begin.At, Max: q.PageSize()}
	switch {
	case q.OrKey && search.KindOfKey(q.ID) == search.AllKeys:
		query.Kind = search.AllKeys
	case q.OrKey:
		query.Kind = search.AnyKey
	case q.ID != "":
		query.Kind = search.UniqueKey
	}
	if q.End.Kind == manage.AtTime {
		query.End = max(q.End.At-1, 1)
	}
	return reading(ctx, q.reader(s), func(d *reader) (found []Message, _ error) {
		err := s.Admin(s.Caller).QueryAll(ctx, &query, func(r *message.Record) bool {
			if (q.OrKey || q.wants(s, r)) && r.StoreTime >= query.Begin && (query.End == 0 || r.StoreTime <= query.End) { // the index ignores times for an ID
				found = append(found, d.message(r))
			}
			return !d.full()
		})
		return found, err
	})
})

// FindMessages lists the newest messages with an ID or key, the oldest first, in all topics that the caller may read. They include retries, dead letters and
// delayed messages.
func (m *Service) FindMessages(ctx context.Context, c *broker.Caller, q FindQuery) (manage.Page[Message], error) {
	page, err := m.findInAll(ctx, c, q, false)
	if err == nil {
		err = m.AuditBodyAccess(ctx, c, page.Items...)
	}
	return page, err
}

// findInAll searches all topics. With orKey, q.ID also matches as a key.
func (m *Service) findInAll(ctx context.Context, c *broker.Caller, q FindQuery, orKey bool) (page manage.Page[Message], err error) {
	if err := m.manage.Admit(c, admission.Browse, anyMessage); err != nil {
		return page, err
	}
	s := &Scan{MessageQuery: MessageQuery{Paging: manage.Paging{Limit: q.Limit}, ID: q.ID, Key: q.Key, BodyLimit: q.BodyLimit}, OrKey: orKey}
	var errs [3]error
	errs[2] = checkKey(q.Key)
	s.Begin, errs[0] = m.manage.ParseQueuePosition("from", q.From)
	s.End, errs[1] = m.manage.ParseQueuePosition("until", q.Until)
	switch err := cmp.Or(errs[:]...); {
	case err != nil:
		return page, err
	case q.ID+q.Key == "":
		return page, invalid("an id or a key is needed to find messages without their topic")
	case s.Begin.Kind == manage.AtOffset || s.Begin.Kind == manage.Latest || s.End.Kind == manage.AtOffset || s.End.Kind == manage.Earliest:
		return page, invalid("without a topic, from and until are times or ages")
	}
	parts, missing, err := findOp.All(ctx, m.manage, c, s)
	return manage.Page[Message]{Items: newest(slices.Concat(parts...), s.PageSize()), Missing: missing}, err
}

// newest returns the last messages in the order of their times.
func newest(all []Message, limit int) []Message {
	slices.SortFunc(all, func(a, b Message) int { return cmp.Or(a.Stored.Compare(b.Stored), cmp.Compare(a.Position, b.Position)) })
	return append([]Message{}, all[max(len(all)-limit, 0):]...)
}

// FindMessage finds the newest message with an ID in a topic. Without a topic, it prefers the message that a producer has sent to its copies.
func (m *Service) FindMessage(ctx context.Context, c *broker.Caller, id, topic string) (Message, error) {
	var page manage.Page[Message]
	var err error
	if topic != "" && id != "" {
		page, err = m.Messages(ctx, c, topic, MessageQuery{ID: id, Paging: manage.Paging{Limit: 1}})
	} else if page, err = m.findAnywhere(ctx, c, FindQuery{ID: id}, false); len(page.Items) > 0 {
		found := Original(page.Items)
		return found, m.AuditBodyAccess(ctx, c, found)
	}
	if len(page.Items) > 0 {
		return page.Items[0], nil
	}
	if err := manage.RequireAll(page.Missing, err); err != nil && !refusal.Is(err, refusal.NoMessage) {
		return Message{}, err
	}
	absent := &refusal.Error{Reason: refusal.NoMessage, Text: fmt.Sprintf("no message has the ID %.100q", id), Next: "check the ID, and how long its topic keeps messages"}
	if m.OutlivesLog(topic) {
		absent.Text, absent.Next = absent.Text+" in the log", "`metaq message get ID --topic TOPIC` also searches the archive and the retained messages"
	}
	return Message{}, absent
}

// FindIDOrKey lists the newest messages that have a text as their ID or as a key, without their bodies. It reads the index once for both.
func (m *Service) FindIDOrKey(ctx context.Context, c *broker.Caller, text string) (manage.Page[Message], error) {
	page, err := m.findAnywhere(ctx, c, FindQuery{ID: text, BodyLimit: 1}, true)
	for i := range page.Items {
		found := &page.Items[i]
		found.hide()
		found.Body, found.BodyBase64, found.BodyGBK = "", nil, ""
	}
	if len(page.Items) == 0 { // a shard that did not answer may have it
		err = manage.RequireAll(page.Missing, err)
	}
	return page, err
}

// findAnywhere tries an ID as an offset ID first, which needs no index.
func (m *Service) findAnywhere(ctx context.Context, c *broker.Caller, q FindQuery, orKey bool) (page manage.Page[Message], err error) {
	id := q.ID
	if id == "" {
		return page, m.manage.Admit(c, admission.Browse, anyMessage)
	}
	if _, position, err := message.ParseOffsetID(id); err == nil && m.catalog.Permits(c, admission.Browse, anyMessage) {
		found, _, _ := messageOp.All(ctx, m.manage, c, int64(position)) // the search by ID meets the same errors
		page.Items = slices.DeleteFunc(found, func(found Message) bool {
			stored, at, err := message.ParseOffsetID(found.OffsetID)
			return err != nil || !search.SameOffsetID(id, stored, at, m.router.Clustered())
		})
		if len(page.Items) > 0 {
			return page, nil
		}
	}
	q.Limit = manage.DefaultLimit
	return m.findInAll(ctx, c, q, orKey)
}

// Original returns the original among messages with one ID, which are given oldest first: the newest that is not a retry, a dead letter or
// a delayed message, or else the oldest.
func Original(found []Message) Message {
	for _, m := range slices.Backward(found) {
		if !message.IsRetryTopic(m.Topic) && !message.IsDLQTopic(m.Topic) && !message.IsSystemTopic(m.Topic) && m.Properties[message.PropertyBinding] == "" {
			return m
		}
	}
	return found[0]
}
