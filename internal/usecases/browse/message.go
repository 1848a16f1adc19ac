package browse

import (
	"bytes"
	"cmp"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/gbk"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Message is a stored message.
type Message struct {
	manage.Ref
	ID          string            `json:"id" doc:"The unique key; retries keep it."`
	OffsetID    string            `json:"offset_id"`
	Topic       string            `json:"topic"`
	Queue       int32             `json:"queue"`
	Offset      int64             `json:"offset"`
	Tag         string            `json:"tag,omitempty"`
	Keys        []string          `json:"keys,omitempty"`
	OrderKey    string            `json:"order_key,omitempty"`
	Properties  map[string]string `json:"properties" doc:"All of them, with the server's."`
	Born        time.Time         `json:"born,omitzero"`
	Stored      time.Time         `json:"stored"`
	BornHost    string            `json:"born_host"`
	Attempts    int32             `json:"attempts" doc:"How often it was delivered before."`
	Size        int               `json:"size" doc:"Of the body as it is stored, in bytes."`
	Truncated   bool              `json:"truncated,omitempty" doc:"The body was cut at body_limit."`
	Compression string            `json:"compression,omitempty" doc:"Set if the body is still compressed, because it is damaged or would be too large."`
	Body        string            `json:"body,omitempty" doc:"If it is UTF-8."`
	BodyBase64  []byte            `json:"body_base64,omitempty" doc:"If it is not."`
	BodyGBK     string            `json:"body_gbk,omitempty" doc:"The text of body_base64, if that looks like GBK. Only searches and lookups have it."`
	Hidden      bool              `json:"hidden,omitempty" doc:"The body and the user properties are left out, because the caller may not consume the message."`
	State       letters.State     `json:"state,omitempty" enum:"new,resent,dismissed" doc:"Of a dead letter, in the routes for those and for one position."`
}

// Bytes returns the message's body.
func (m Message) Bytes() []byte {
	if m.BodyBase64 != nil {
		return m.BodyBase64
	}
	return []byte(m.Body)
}

func (m *Message) sortKey() (time.Time, manage.CursorPosition) {
	return m.Stored, manage.CursorPosition{m.Position}
}

// maxUnpacked bounds the bytes of a decompressed body, and about those of an answer's messages from one shard.
const maxUnpacked = 16 << 20

// MessageOf describes a record, with up to bodyLimit bytes of its decompressed body (0: all).
func MessageOf(shard string, r *message.Record, bodyLimit int) Message {
	return (&reader{shard: shard, bodyLimit: bodyLimit}).message(r)
}

// Describe describes the records of one answer, which together are decompressed up to a limit. It waits for their memory.
func Describe(ctx context.Context, count int, record func(i int) (shard string, r *message.Record)) ([]Message, error) {
	return reading(ctx, reader{}, func(d *reader) (list []Message, _ error) {
		for i := range count {
			var r *message.Record
			d.shard, r = record(i)
			list = append(list, d.message(r))
		}
		return list, nil
	})
}

// reader describes the records of one answer.
type reader struct {
	shard     string
	bodyLimit int
	decodes   bool          // convert bodies from GBK
	size      int           // bytes read so far
	meter     *memory.Meter // may be nil
	viewer    *admin.Admin  // decides which bodies are shown; nil: the records were delivered to a group
}

// Estimates of the memory that a decoded [Message] needs.
const (
	bodyCopies     = 2 // one more is made while the body is converted, downloaded or passed to another node
	propertyCopies = 4 // for the map
)

// reading runs work that describes records. If memory is short, the work runs again once there is enough for a full answer.
func reading[T any](ctx context.Context, d reader, work func(*reader) (T, error)) (T, error) {
	return memory.Metered(ctx, []int64{bodyCopies * maxUnpacked}, func(m *memory.Meter) (T, error) {
		own := d
		own.meter = m
		return work(&own)
	})
}

// reader is the reader of a scan's results.
func (q *Scan) reader(s manage.Shard) reader {
	return reader{shard: s.Name, bodyLimit: q.BodyLimit, decodes: true, viewer: s.Admin(s.Caller)}
}

func (d *reader) full() bool { return d.size >= maxUnpacked || d.meter.Short() }

func (d *reader) message(r *message.Record) Message {
	r = overflow.Whole(r)
	p := map[string]string{}
	for name, value := range message.Properties(r.Properties) {
		p[string(name)] = string(value)
	}
	m := Message{
		Ref: manage.Ref{Shard: d.shard, Position: int64(r.Position)}, ID: p[message.PropertyUniqueKey],
		OffsetID: string(message.AppendOffsetID(nil, r.StoreHost, r.Position)), Topic: string(r.Topic), Queue: r.QueueID,
		Offset: int64(r.QueueOffset), Tag: p[message.PropertyTags], OrderKey: p[message.PropertyShardingKey],
		Keys: strings.FieldsFunc(p[message.PropertyKeys], func(c rune) bool { return c == ' ' }), Properties: p,
		Born: manage.TimeFromMillis(r.BornTime), Stored: manage.TimeFromMillis(r.StoreTime), BornHost: r.BornHost.String(),
		Attempts: r.ReconsumeTimes, Size: len(r.Body),
	}
	if d.viewer != nil && d.viewer.CheckBody(r) != nil {
		m.hide()
		return m
	}
	body := r.Body
	if r.SysFlag&message.FlagCompressed != 0 {
		body, m.Compression = d.unpack(r)
	}
	if m.Truncated = d.bodyLimit > 0 && len(body) > d.bodyLimit; m.Truncated {
		n := d.bodyLimit
		for n > max(d.bodyLimit-utf8.UTFMax+1, 0) && !utf8.RuneStart(body[n]) { // text stays text
			n--
		}
		if !utf8.RuneStart(body[n]) || !utf8.Valid(body[:n]) { // not UTF-8
			n = d.bodyLimit
		}
		body = body[:n]
	}
	if !d.meter.Use(bodyCopies*len(body) + propertyCopies*len(r.Properties)) {
		return m
	}
	d.size += len(body) + len(r.Properties)
	if utf8.Valid(body) {
		m.Body = string(body)
	} else {
		m.BodyBase64 = bytes.Clone(body)
	}
	if d.decodes && m.BodyBase64 != nil && m.Compression == "" {
		text, _ := gbk.Text(body, m.Truncated)
		m.BodyGBK, d.size = string(text), d.size+len(text)
		d.meter.Use(bodyCopies * len(text))
	}
	return m
}

// unpack decompresses as much of a body as is wanted. If it cannot, it gives the stored one, and the name of its compression.
func (d *reader) unpack(r *message.Record) (body []byte, compression string) {
	if d.full() {
		return r.Body, compress.Name(r.SysFlag)
	}
	body, read, err := compress.UnpackStart(d.meter, r.Body, r.SysFlag, min(cmp.Or(max(d.bodyLimit, 0), maxUnpacked), maxUnpacked)+1, maxUnpacked)
	if err != nil || read > maxUnpacked {
		d.size += read // the work counts
		return r.Body, compress.Name(r.SysFlag)
	}
	return body, ""
}

var messageOp = manage.DefineRead("message", func(ctx context.Context, s manage.Shard, position int64) (Message, error) {
	return reading(ctx, reader{shard: s.Name, decodes: true, viewer: s.Admin(s.Caller)}, func(d *reader) (Message, error) {
		r, err := s.Record(position)
		if err != nil {
			return Message{}, err
		}
		m := d.message(r)
		m.State, err = stateOf(s, r)
		return m, err
	})
})

// Message reads a message.
func (m *Service) Message(ctx context.Context, c *broker.Caller, at manage.Ref) (Message, error) {
	found, err := messageOp.Admitted(ctx, m.manage, c, admission.Browse, anyMessage, at.Shard, at.Position)
	if err == nil {
		err = m.AuditBodyAccess(ctx, c, found)
	}
	return found, err
}
