package browse

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/gbk"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Bounds of one request for a search in bodies. Both are checked after each round, in which a shard examines up to MaxExamined messages.
const (
	defaultSearchBound = 100_000
	searchTime         = 3 * time.Second
)

// BodyQuery asks for the messages of a topic whose bodies contain a text. Without a text it asks for those with an ID or key that are older than the
// log, which the index of keys does not have.
type BodyQuery struct {
	MessageQuery
	Text  string `query:"text" maxLength:"1000" doc:"Case matters. Bodies are decompressed, and GBK text is decoded. Without a text, the messages that are older than the log are searched for the id or key."`
	Field string `query:"field" maxLength:"200" doc:"A field of a JSON body, such as customer.id or items.0.sku. Its value must then equal the text."`
	Bound int    `query:"bound" minimum:"1" maximum:"1000000" default:"100000" doc:"Answer after about so many messages; after 3 s in any case."`
}

// BodyMatches is a page of the messages that match a [BodyQuery], with the progress of the search.
type BodyMatches struct {
	manage.Page[Message]
	Searched  int64 `json:"searched" doc:"Messages before the cursor, in all pages so far."`
	Remaining int64 `json:"remaining" doc:"Messages after it."`
}

// bodyFilter looks for a text in bodies. Without a text, all match.
type bodyFilter struct {
	text     []byte
	field    string // if set, the text is the value of this field
	unpacked int    // bytes decompressed so far
	meter    *memory.Meter
}

func (f *bodyFilter) matches(r *message.Record) bool {
	if len(f.text) == 0 {
		return true
	}
	r = overflow.Whole(r)
	body := r.Body
	if r.SysFlag&message.FlagCompressed != 0 {
		d := reader{meter: f.meter}
		body, _ = d.unpack(r)
		f.unpacked += len(body) + d.size
	}
	if text, ok := gbk.Text(body, false); ok {
		body = text
	}
	if f.field != "" {
		return fieldEquals(body, f.field, f.text)
	}
	return bytes.Contains(body, f.text)
}

// fieldEquals compares the value at a dotted path with a text: a string without its quotes, any other value as it is written.
func fieldEquals(value json.RawMessage, path string, text []byte) bool {
	value = bytes.TrimPrefix(value, []byte("\ufeff"))
	for name := range strings.SplitSeq(path, ".") {
		var object map[string]json.RawMessage
		var array []json.RawMessage
		if index, err := strconv.Atoi(name); err == nil && json.Unmarshal(value, &array) == nil && index >= 0 && index < len(array) {
			value = array[index]
		} else if json.Unmarshal(value, &object) == nil && object[name] != nil {
			value = object[name]
		} else {
			return false
		}
	}
	var unquoted string
	if value[0] == '"' && json.Unmarshal(value, &unquoted) == nil {
		return unquoted == string(text)
	}
	return bytes.Equal(value, text)
}

// budgetExhausted reports whether a scan has reached its limit on decompression.
func (f *bodyFilter) budgetExhausted() bool { return f.unpacked >= 2*maxUnpacked || f.meter.Short() }

// searchBodiesOp is scanOp for a search in bodies.
var searchBodiesOp = manage.DefineRead("search-bodies", scanShard)

// searchFieldsOp has a name of its own, so that a node of an older release refuses it and does not ignore the field.
var searchFieldsOp = manage.DefineRead("search-fields", scanShard)

// aheadOp counts the messages that a scan has still to examine: from its beginning, and from its cursor.
var aheadOp = manage.DefineRead("scan-ahead", func(ctx context.Context, s manage.Shard, q *Scan) (counts [2]int64, _ error) {
	var until int64
	if q.End.Kind == manage.AtTime {
		until = q.End.At
	}
	fromStart := *q
	fromStart.At = nil
	for i, q := range []*Scan{&fromStart, q} {
		a, err := q.at(s)
		if err == nil {
			counts[i], err = s.Admin(s.Caller).CountRemaining(ctx, a, until)
		}
		if err != nil {
			return counts, err
		}
	}
	return counts, nil
})

var logStartOp = manage.DefineRead("log-start", func(_ context.Context, s manage.Shard, _ struct{}) (map[string]int64, error) {
	return map[string]int64{s.Name: int64(s.Shard().Log().Start())}, nil
})

// logStarts returns where the logs begin. It fails if a shard does not answer, whose old messages would be left out.
func (m *Service) logStarts(ctx context.Context, c *broker.Caller, only string) (manage.Cursor, error) {
	parts, missing, err := logStartOp.Some(ctx, m.manage, c, only, struct{}{})
	starts := manage.Cursor{}
	for _, p := range parts {
		for shard, start := range p {
			starts[shard] = manage.CursorPosition{start}
		}
	}
	return starts, manage.RequireAll(missing, err)
}

// OutlivesLog reports whether a topic may be kept for longer than the log, so that the index of keys lacks its older messages.
func (m *Service) OutlivesLog(topic string) bool {
	t, _ := m.catalog.CatalogTopic(topic)
	t = t.Any()
	return t.KeepsUnconsumed() || m.catalog.Config().Outlasts(entry.RetentionTime(t.Attributes))
}

// SearchBodies reads a topic from the oldest message on, or from q.From, until it has a page of matches or has reached a bound. The page's cursor continues.
func (m *Service) SearchBodies(ctx context.Context, c *broker.Caller, topic string, q BodyQuery) (found BodyMatches, _ error) {
	q.From = cmp.Or(q.From, manage.Earliest)
	s, err := m.ParseScan(topic, q.MessageQuery)
	s.Body, s.BodyField = q.Text, q.Field
	if err := cmp.Or(m.AdmitScan(c, s), err); err != nil {
		return found, err
	}
	if q.Text == "" && (q.ID+q.Key == "" || q.Field != "") {
		return found, invalid("a text is needed to search in bodies")
	}
	if q.Text == "" {
		if s.Before, err = m.logStarts(ctx, c, s.Shard); err != nil {
			return found, err
		}
	}
	op := searchBodiesOp
	found.Items = []Message{}
	if q.Field != "" {
		op = searchFieldsOp
	}
	for began, bound, size := time.Now(), cmp.Or(q.Bound, defaultSearchBound), 0; ; {
		s.Limit = q.PageSize() - len(found.Items)
		parts, missing, err := op.Some(ctx, m.manage, c, s.Shard, s)
		if err != nil {
			return found, err
		}
		page := manage.Merge(parts, missing, s.At, s.Limit, (*Message).sortKey)
		for i := range page.Items {
			size += len(page.Items[i].Body) + len(page.Items[i].BodyBase64)
		}
		found.Items, found.Next, found.Missing, bound = append(found.Items, page.Items...), page.Next, missing, bound-page.Total
		if page.Next == "" || len(missing) > 0 || len(found.Items) == q.PageSize() || bound <= 0 || size >= maxUnpacked ||
			time.Since(began) > searchTime {
			break
		}
	}
	if err := m.AuditBodyAccess(ctx, c, found.Items...); err != nil {
		return found, err
	}
	counts, _, err := aheadOp.Some(ctx, m.manage, c, s.Shard, s)
	for _, n := range counts {
		found.Searched, found.Remaining = found.Searched+max(n[0]-n[1], 0), found.Remaining+n[1]
	}
	return found, err
}
