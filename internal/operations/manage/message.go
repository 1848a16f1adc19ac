package manage

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"context"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/metaqio/metaq/internal/base/gbk"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/letters"
	"github.com/metaqio/metaq/message"
)

// Ref names a stored message.
type Ref struct {
	Shard    string `json:"shard" path:"shard"`
	Position int64  `json:"position" path:"position" minimum:"0" doc:"In the shard's log."`
}

// Message is a stored message.
type Message struct {
	Ref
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
	State       letters.State     `json:"state,omitempty" enum:"new,resent,dismissed" doc:"Of a dead letter, in the routes for those and for one position."`
}

// Bytes is the body.
func (m Message) Bytes() []byte {
	if m.BodyBase64 != nil {
		return m.BodyBase64
	}
	return []byte(m.Body)
}

func (m *Message) place() (time.Time, mark) { return m.Stored, mark{m.Position} }

// maxUnpacked bounds the bytes of a decompressed body, and about those of an answer's messages from one shard.
const maxUnpacked = 16 << 20

// MessageOf describes a record, with up to bodyLimit bytes of its decompressed body (0: all).
func MessageOf(shard string, r *message.Record, bodyLimit int) Message {
	return (&reader{shard: shard, bodyLimit: bodyLimit}).message(r)
}

// Describer returns a function that describes the records of one answer, which together are decompressed up to a limit.
func Describer() func(shard string, r *message.Record) Message {
	var d reader
	return func(shard string, r *message.Record) Message {
		d.shard = shard
		return d.message(r)
	}
}

// reader describes the records of one answer.
type reader struct {
	shard     string
	bodyLimit int
	decodes   bool // GBK
	size      int  // so far
}

func (d *reader) full() bool { return d.size >= maxUnpacked }

func (d *reader) message(r *message.Record) Message {
	p := map[string]string{}
	for name, value := range message.Properties(r.Properties) {
		p[string(name)] = string(value)
	}
	m := Message{
		Ref: Ref{d.shard, int64(r.Position)}, ID: p[message.PropertyUniqueKey], OffsetID: string(message.AppendOffsetID(nil, r.StoreHost, r.Position)),
		Topic: string(r.Topic), Queue: r.QueueID, Offset: int64(r.QueueOffset), Tag: p[message.PropertyTags], OrderKey: p[message.PropertyShardingKey],
		Keys: strings.FieldsFunc(p[message.PropertyKeys], func(c rune) bool { return c == ' ' }), Properties: p,
		Born: moment(r.BornTime), Stored: moment(r.StoreTime), BornHost: r.BornHost.String(), Attempts: r.ReconsumeTimes, Size: len(r.Body),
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
	if d.size += len(body) + len(r.Properties); utf8.Valid(body) {
		m.Body = string(body)
	} else {
		m.BodyBase64 = bytes.Clone(body)
	}
	if d.decodes && m.BodyBase64 != nil && m.Compression == "" {
		text, _ := gbk.Text(body, m.Truncated)
		m.BodyGBK, d.size = string(text), d.size+len(text)
	}
	return m
}

// unpack decompresses as much of a body as is wanted. If it cannot, it gives the stored one, and the name of its compression.
func (d *reader) unpack(r *message.Record) (body []byte, compression string) {
	var plain io.Reader
	var err error
	switch packed := bytes.NewReader(r.Body); r.SysFlag & message.FlagCompressionMask {
	case message.FlagCompressionLZ4:
		compression, plain = "lz4", lz4.NewReader(packed)
	case message.FlagCompressionZSTD:
		compression = "zstd" // with one decoder it starts no goroutine, and needs no Close
		plain, err = zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxUnpacked))
	default:
		compression = "zlib"
		plain, err = zlib.NewReader(packed)
	}
	if err != nil || d.full() {
		return r.Body, compression
	}
	body, err = io.ReadAll(io.LimitReader(plain, int64(min(cmp.Or(max(d.bodyLimit, 0), maxUnpacked), maxUnpacked))+1))
	if err != nil || len(body) > maxUnpacked {
		d.size += len(body) // the work counts
		return r.Body, compression
	}
	return body, ""
}

// Record reads the message at a position.
func (s Shard) Record(position int64) (*message.Record, error) {
	raw, err := s.admin().Record(message.Position(position))
	if err != nil {
		return nil, err
	}
	r := new(message.Record)
	_, err = r.Parse(raw)
	return r, err
}

var messageOp = Define("message", func(_ context.Context, s Shard, position int64) (Message, error) {
	r, err := s.Record(position)
	if err != nil {
		return Message{}, err
	}
	m := (&reader{shard: s.Name, decodes: true}).message(r)
	m.State, err = s.stateOf(r)
	return m, err
})

// Message reads a message.
func (m *Service) Message(ctx context.Context, c *broker.Caller, at Ref) (Message, error) {
	return messageOp.admitted(ctx, m, c, admission.View, admission.Topic.Any(), at.Shard, at.Position)
}
