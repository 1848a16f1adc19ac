package browse

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// MaxExamined is the most messages of a shard that are tested against a filter for one page.
const MaxExamined = 4096

// MessageQuery selects messages of a topic.
type MessageQuery struct {
	manage.Paging
	ID        string  `query:"id" doc:"A unique key or an offset ID."`
	Key       string  `query:"key"`
	Tag       string  `query:"tag" doc:"A tag, or several like a||b."`
	SQL       string  `query:"sql" doc:"An SQL92 condition on properties."`
	From      string  `query:"from" example:"earliest" doc:"earliest, latest, an offset, an RFC 3339 time, or an age like 90m or 2d."`
	Until     string  `query:"until" example:"latest" doc:"The same; it is excluded."`
	Shard     string  `query:"shard"`
	Queue     []int32 `query:"queue" maxItems:"100"`
	BodyLimit int     `query:"body_limit" minimum:"0" doc:"Cut bodies at so many bytes."`
}

// Scan is a validated MessageQuery.
type Scan struct {
	MessageQuery
	Topic      string
	Begin, End manage.QueuePosition
	At         manage.Cursor
	Before     manage.Cursor     // where the logs ended when a long piece of work began
	Equal      map[string]string // properties that a message has to have, unless they are empty here
	Wait       time.Duration
	Body       string       // a text that the body has to contain
	BodyField  string       // see BodyQuery.Field
	State      string       // of dead letters, or AllStates; empty for other messages
	OrKey      bool         // for findOp: ID may also be a key
	Letters    []manage.Ref // if there are any, only these dead letters
}

func (m *Service) newScan(c *broker.Caller, topic string, q MessageQuery) (*Scan, error) {
	s, err := m.ParseScan(topic, q)
	return s, cmp.Or(m.AdmitScan(c, s), err)
}

// AdmitScan checks the caller's right to read the messages of a scan. A filter on data that is hidden from the caller is refused, because
// it would reveal the data.
func (m *Service) AdmitScan(c *broker.Caller, s *Scan) error {
	if err := m.manage.Admit(c, admission.Browse, admission.Topic.Named(s.Topic)); err != nil || s.SQL+s.Body == "" {
		return err
	}
	return m.catalog.AdmitBodies(c, s.Topic)
}

// ParseScan checks a query, without admission. It returns a scan also with an error, so that [Service.AdmitScan] can refuse first.
func (m *Service) ParseScan(topic string, q MessageQuery) (*Scan, error) {
	s := &Scan{MessageQuery: q, Topic: topic}
	var errs [4]error
	errs[3] = checkKey(q.Key)
	s.Begin, errs[0] = m.manage.ParseQueuePosition("from", q.From)
	s.End, errs[1] = m.manage.ParseQueuePosition("until", q.Until)
	s.At, errs[2] = manage.ParseCursor(q.Cursor)
	if q.From == "" && q.ID+q.Key == "" && (q.Cursor != "" || s.End.Kind == manage.AtTime) {
		s.Begin.Kind = manage.Earliest
	}
	return s, cmp.Or(errs[:]...)
}

// CheckFilter refuses a scan whose tag or SQL condition is wrong, without asking a shard.
func (m *Service) CheckFilter(s *Scan) error {
	_, err := s.at(manage.Shard{Broker: m.catalog})
	return err
}

// Expression converts a tag or SQL filter to the broker's expression type and text.
func Expression(tag, sql string) (kind, text []byte, err error) {
	switch {
	case sql == "":
		return []byte("TAG"), []byte(cmp.Or(tag, "*")), nil
	case tag != "":
		return nil, nil, invalid("a filter is either tag or sql; in SQL the tag is TAGS")
	}
	return []byte("SQL92"), []byte(sql), nil
}

// at returns the scan in the form that one shard executes.
func (q *Scan) at(s manage.Shard) (*admin.Scan, error) {
	a := &admin.Scan{Topic: q.Topic, Queues: q.Queue, Until: math.MaxInt64, UntilOffset: math.MaxInt64, Max: q.PageSize(), Wait: q.Wait}
	if q.ID+q.Key+q.Tag+q.SQL+q.Body != "" || len(q.Equal) > 0 {
		a.Max = MaxExamined
	}
	from, resumed := q.At[s.Name]
	switch a.From = message.Position(from[0]); {
	case q.Begin.Kind == manage.AtOffset:
		a.FromOffset = message.QueueOffset(q.Begin.At)
	case resumed:
	case q.Begin.Kind == manage.AtTime:
		a.FromTime = q.Begin.At
	case q.Begin.Kind == manage.Latest:
		a.From = s.Broker.Shard().Applied()
	case q.Begin.Kind == "":
		a.Backward = true
	}
	if q.End.Kind == manage.AtOffset || q.End.Kind == manage.Earliest {
		a.UntilOffset = message.QueueOffset(q.End.At)
	}
	if q.Before != nil {
		a.Until = message.Position(q.Before[s.Name][0])
	}
	kind, text, err := Expression(q.Tag, q.SQL)
	if err == nil {
		a.Filter, err = s.Clients.ParseFilter(kind, text)
	}
	return a, err
}

func (q *Scan) wants(s manage.Shard, r *message.Record) bool {
	if q.SQL+q.Body != "" && s.Admin(s.Caller).CheckBody(r) != nil { // a match would reveal what is hidden
		return false
	}
	for name, want := range q.Equal {
		if want != "" && manage.Property(r, name) != want {
			return false
		}
	}
	return (q.Key == "" || hasKey(manage.Property(r, message.PropertyKeys), q.Key)) &&
		(q.ID == "" || q.ID == manage.Property(r, message.PropertyUniqueKey) || search.SameOffsetID(q.ID, r.StoreHost, r.Position, s.Clustered()))
}

// hasKey reports whether a key is one word of a message's keys or, as Kafka's keys with spaces are, all of them.
func hasKey(keys, key string) bool {
	return keys == key || slices.Contains(strings.Split(keys, " "), key)
}

func checkKey(key string) error {
	if key != "" && strings.Trim(key, " ") == "" {
		return invalid("a key of only spaces cannot be searched for")
	}
	return nil
}

// scanOp reads queues. The Total of its result is how many messages it has examined.
var scanOp = manage.DefineRead("scan", scanShard)

func scanShard(ctx context.Context, s manage.Shard, q *Scan) (manage.Part[Message], error) {
	return reading(ctx, q.reader(s), func(d *reader) (manage.Part[Message], error) {
		p := manage.Part[Message]{Shard: s.Name}
		res, err := q.Read(ctx, s, d.meter, func(r *message.Record, state letters.State) bool {
			m := d.message(r)
			m.State = state
			p.Items = append(p.Items, m)
			return len(p.Items) < q.PageSize() && !d.full()
		})
		p.Next, p.More, p.Total = manage.CursorPosition{int64(res.Next)}, res.More, res.Examined
		return p, err
	})
}

// lookUpOp asks the index of keys for the newest messages.
var lookUpOp = manage.DefineRead("look-up", func(ctx context.Context, s manage.Shard, q *Scan) (manage.Part[Message], error) {
	return reading(ctx, q.reader(s), func(d *reader) (manage.Part[Message], error) { return q.lookUp(ctx, s, d) })
})

func (q *Scan) lookUp(ctx context.Context, s manage.Shard, d *reader) (p manage.Part[Message], _ error) {
	if _, ok := s.Topic(q.Topic); !ok {
		return p, manage.NoTopic(q.Topic)
	}
	a, err := q.at(s)
	if err != nil {
		return p, err
	}
	query := search.Query{Topic: q.Topic, Key: cmp.Or(q.ID, q.Key), Kind: search.KindOfKey(q.Key), Begin: a.FromTime, Max: q.PageSize()}
	if q.ID != "" {
		query.Kind = search.UniqueKey
	}
	if q.End.Kind == manage.AtTime {
		query.End = max(q.End.At-1, 1)
	}
	found, err := s.Admin(s.Caller).Query(ctx, &query)
	for rest, n := found.Records, 0; err == nil && len(rest) > 0; rest = rest[n:] {
		var r message.Record
		n, err = r.Parse(rest)
		if err == nil && q.wants(s, &r) && a.Filter.MatchProperties(r.Properties) && r.QueueOffset >= a.FromOffset && r.QueueOffset < a.UntilOffset &&
			(len(q.Queue) == 0 || slices.Contains(q.Queue, r.QueueID)) {
			p.Items = append(p.Items, d.message(&r))
		}
	}
	return p, err
}

// Messages lists messages, the oldest first. A query with an ID or key, or without a start position, returns the newest messages in a
// single page.
func (m *Service) Messages(ctx context.Context, c *broker.Caller, topic string, q MessageQuery) (manage.Page[Message], error) {
	found, err := m.Search(ctx, c, topic, q)
	return found.Page, err
}

// Found is a page of messages, and how far back a search for the newest ones has come.
type Found struct {
	manage.Page[Message]
	Examined int  // messages, in all shards
	GaveUp   bool // a shard stopped before it had a full page, and has older messages
}

// Search is like [Service.Messages], and also reports how far back the search went.
func (m *Service) Search(ctx context.Context, c *broker.Caller, topic string, q MessageQuery) (Found, error) {
	found, err := m.search(ctx, c, topic, q)
	if err == nil {
		err = m.AuditBodyAccess(ctx, c, found.Items...)
	}
	return found, err
}

func (m *Service) search(ctx context.Context, c *broker.Caller, topic string, q MessageQuery) (found Found, _ error) {
	s, err := m.newScan(c, topic, q)
	op := scanOp
	switch {
	case err != nil:
		return found, err
	case q.ID+q.Key != "":
		op = lookUpOp
	case s.Begin.Kind != "":
		found.Page, err = m.NextPage(ctx, c, s)
		return found, err
	}
	parts, missing, err := op.Some(ctx, m.manage, c, q.Shard, s)
	var all []Message
	for _, p := range parts {
		all = append(all, p.Items...)
		found.Examined, found.GaveUp = found.Examined+p.Total, found.GaveUp || p.More && len(p.Items) < q.PageSize()
	}
	found.Items, found.Missing = newest(all, q.PageSize()), missing
	return found, err
}

// NextPage reads the next page from all shards, and advances the scan's cursor.
func (m *Service) NextPage(ctx context.Context, c *broker.Caller, s *Scan) (manage.Page[Message], error) {
	parts, missing, err := scanOp.Some(ctx, m.manage, c, s.Shard, s)
	page := manage.Merge(parts, missing, s.At, s.PageSize(), (*Message).sortKey)
	page.Total = 0
	return page, err
}

// Walk calls each with all that a scan finds in the shards of s.Before, shard by shard.
func (m *Service) Walk(ctx context.Context, c *broker.Caller, s *Scan, each func(manage.Part[Message]) error) error {
	for _, name := range slices.Sorted(maps.Keys(s.Before)) {
		for more := true; more; {
			step, release := memory.Part(ctx)
			p, err := scanOp.On(step, m.manage, c, name, s)
			if err == nil {
				err = each(p)
			}
			release()
			if err != nil {
				return err
			}
			s.At[name], more = p.Next, p.More
		}
	}
	return nil
}
