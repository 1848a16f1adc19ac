package outboxsql

import (
	"context"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/sqldb"
)

// terms are expressions about the row m. Each subquery reads one live index entry, however long the lane is and whatever the table's statistics say.
type terms struct {
	topic  string
	resume string // when the lane is due, or 0 if it has not failed
	head   string // the number of the lane's first row
}

const sameLane = " WHERE b.lane = m.lane AND b.refused = 0"

// For "b.lane = m.lane", PostgreSQL searches the primary key for the head if most rows have one lane.
var standardTerms = terms{
	topic:  "m.topic",
	resume: "(SELECT MAX(b.resume) FROM {t} b" + sameLane + ")",
	head:   "(SELECT b.seq FROM {t} b WHERE b.lane >= m.lane ORDER BY b.lane, b.refused, b.seq LIMIT 1)",
}

// loadTerms needs a table that exists. MySQL ignores case, and reads the whole lane for MAX or without a hint. The indexes are found by their
// columns: a table that was made by hand may have other names for them.
func (s *Store) loadTerms(ctx context.Context) (*terms, error) {
	if s.d != sqldb.MySQL {
		return &standardTerms, nil
	}
	if known := s.terms.Load(); known != nil {
		return known, nil
	}
	hints, dot := map[string]string{}, strings.LastIndexByte(s.table, '.')
	err := s.query(ctx, s.db, func(scan func(...any) error) error {
		var columns, index string
		err := scan(&columns, &index)
		hints[columns] = " FORCE INDEX (`" + index + "`)"
		return err
	}, "SELECT COALESCE(GROUP_CONCAT(column_name ORDER BY seq_in_index), ''), index_name FROM information_schema.statistics"+
		" WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? GROUP BY index_name", s.table[:max(dot, 0)], s.table[dot+1:])
	if err != nil {
		return nil, err
	}
	s.terms.Store(&terms{
		topic:  "CAST(m.topic AS BINARY)",
		resume: "(SELECT b.resume FROM {t} b" + hints["lane,refused,resume"] + sameLane + " ORDER BY b.resume DESC LIMIT 1)",
		head:   "(SELECT b.seq FROM {t} b" + hints["lane,refused,seq"] + sameLane + " ORDER BY b.seq LIMIT 1)",
	})
	return s.terms.Load(), nil
}

// conditions are a filter in SQL.
type conditions struct {
	row  string // what the row itself tells
	lane string // the row's lane is due, and does not begin before the filter's range
	args []any  // of both, in that order
}

// checks says for what a query evaluates conditions.lane.
type checks int

const (
	eachRow checks = iota
	eachLane
)

func (s *Store) conditions(ctx context.Context, f outbox.Filter, per checks) (c conditions, err error) {
	t, err := s.loadTerms(ctx)
	if err != nil {
		return c, err
	}
	// For "refused = 0", PostgreSQL expects few rows until it has analyzed a new backlog, and sorts all of them for each batch.
	c.row, c.lane = "m.refused <> 1", t.resume
	if f.After > 0 {
		c.row += " AND m.seq > " + c.bind(f.After)
	}
	if f.UpTo > 0 {
		c.row += " AND m.seq <= " + c.bind(f.UpTo)
	}
	if len(f.Skip) > 0 {
		c.row += " AND " + t.topic + " NOT IN " + c.list(f.Skip)
	}
	if f.UntriedOnly || len(f.SkipRetries)+len(f.Overdue) > 0 { // spares the subqueries
		c.row += " AND m.resume <= " + c.due(t, f)
	}
	if f.After > 0 {
		head := t.head
		if per == eachRow && s.d == sqldb.Postgres {
			head = c.cachedHead(t, f)
		}
		c.lane = "CASE WHEN " + head + " > " + c.bind(f.After) + " THEN " + t.resume + " END"
	}
	c.lane += " <= " + c.due(t, f)
	return c, nil
}

// cachedHead finds the heads of the next window's long lanes only once for a query. Until a vacuum, PostgreSQL reads the index entries of all sent
// rows of a lane to find its head.
func (c *conditions) cachedHead(t *terms, f outbox.Filter) string {
	long := fmt.Sprint("SELECT lane FROM (SELECT lane FROM {t} WHERE seq > ", c.bind(f.After), " ORDER BY seq LIMIT ", window,
		") w GROUP BY lane HAVING COUNT(*) > ", longLane)
	return "COALESCE(((SELECT jsonb_object_agg(m.lane::text, " + t.head + ") FROM (" + long + ") m) ->> m.lane::text)::bigint, " + t.head + ")"
}

func (c *conditions) due(t *terms, f outbox.Filter) string {
	if f.UntriedOnly {
		return "0"
	}
	var cases []string
	if len(f.SkipRetries) > 0 {
		cases = append(cases, t.topic+" IN "+c.list(f.SkipRetries)+" THEN 0")
	}
	for topic, d := range f.Overdue {
		cases = append(cases, t.topic+" = "+c.bind(topic)+" THEN {now} - "+c.bind(d.Milliseconds()))
	}
	if len(cases) == 0 {
		return "{now}"
	}
	return "CASE WHEN " + strings.Join(cases, " WHEN ") + " ELSE {now} END"
}

func (c *conditions) bind(arg any) string {
	c.args = append(c.args, arg)
	return "?"
}

func (c *conditions) list(topics []string) string {
	for _, topic := range topics {
		c.bind(topic)
	}
	return "(" + sqldb.List(len(topics)) + ")"
}
