package outboxsql

import (
	"context"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/sqldb"
)

// dialectExpressions contains SQL expressions for use in a query in which m is the alias of an outbox row. Two of them are subqueries about
// the row's lane, which is its ordering group (see outbox.Lane). Each subquery is written so that the database reads only one live index
// entry, however many rows the lane has and whatever the query planner's statistics say.
type dialectExpressions struct {
	topic     string // the row's topic, in a form that compares case-sensitively
	retryTime string // when the row's ordering group may be retried, or 0 if no send of the group has failed
	firstSeq  string // sequence number of the oldest row that is still to be sent in the row's ordering group
}

// retryTimeSQL returns the subquery for retryTime. A permanently rejected row puts that time out of reach.
func retryTimeSQL(hint string) string {
	return "(SELECT b.resume + b.refused * 1000000000000000 FROM {t} b" + hint + " WHERE b.lane = m.lane ORDER BY b.refused DESC, b.resume DESC LIMIT 1)"
}

// postgresAndSQLiteExpressions are the row expressions for PostgreSQL and SQLite. The subquery firstSeq compares the column lane with >=
// instead of =. With =, PostgreSQL scans the primary key instead of the index on lane if most rows have the same lane.
var postgresAndSQLiteExpressions = dialectExpressions{
	topic:     "m.topic",
	retryTime: retryTimeSQL(""),
	firstSeq:  "(SELECT b.seq FROM {t} b WHERE b.lane >= m.lane ORDER BY b.lane, b.refused, b.seq LIMIT 1)",
}

// loadDialectExpressions returns the row expressions for the store's dialect. The table must exist.
//
// MySQL needs its own expressions for two reasons. It compares topics without regard to case. It also reads all rows of an ordering group
// if a subquery has no index hint. The index names for the hints are looked up by the indexes' columns, because a manually
// created table may use other names.
func (s *Store) loadDialectExpressions(ctx context.Context) (*dialectExpressions, error) {
	if s.d != sqldb.MySQL {
		return &postgresAndSQLiteExpressions, nil
	}
	if known := s.exprs.Load(); known != nil {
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
	s.exprs.Store(&dialectExpressions{
		topic:     "CAST(m.topic AS BINARY)",
		retryTime: retryTimeSQL(hints["lane,refused,resume"]),
		firstSeq:  "(SELECT b.seq FROM {t} b" + hints["lane,refused,seq"] + " WHERE b.lane = m.lane AND b.refused = 0 ORDER BY b.seq LIMIT 1)",
	})
	return s.exprs.Load(), nil
}

// filterSQL is an outbox.Filter translated to SQL.
type filterSQL struct {
	row   string // SQL condition that needs only the columns of the outbox row itself
	group string // SQL condition that the row's ordering group is due, and has no unsent row at or before Filter.After
	args  []any  // the statement arguments: those of the field row, then those of the field lane
}

// orderingCheckMode says how often a query checks whether an ordering group (a lane) may be sent: for each row, or once for each group.
type orderingCheckMode int

const (
	checkOrderingPerRow orderingCheckMode = iota
	checkOrderingPerGroup
)

func (s *Store) translateFilter(ctx context.Context, f outbox.Filter, per orderingCheckMode) (c filterSQL, err error) {
	t, err := s.loadDialectExpressions(ctx)
	if err != nil {
		return c, err
	}
	// Exclude permanently rejected messages with "refused <> 1" instead of "refused = 0". For the latter, PostgreSQL expects few rows until
	// it has analyzed the table again, and so sorts the whole backlog for each batch.
	c.row, c.group = "m.refused <> 1", t.retryTime
	if f.After > 0 {
		c.row += " AND m.seq > " + c.bindArg(f.After)
	}
	if f.UpTo > 0 {
		c.row += " AND m.seq <= " + c.bindArg(f.UpTo)
	}
	if len(f.Skip) > 0 {
		c.row += " AND " + t.topic + " NOT IN " + c.bindTopicList(f.Skip)
	}
	// If the filter skips retries, check the row's own retry time first. That is cheap, and saves the subqueries for most rows.
	if f.UntriedOnly || len(f.SkipRetries)+len(f.Overdue) > 0 {
		c.row += " AND m.resume <= " + c.latestRetryTimeExpr(t, f)
	}
	if f.After > 0 {
		head := t.firstSeq
		if per == checkOrderingPerRow && s.d == sqldb.Postgres {
			head = c.cachedOldestInGroupSQL(t, f)
		}
		c.group = "CASE WHEN " + head + " > " + c.bindArg(f.After) + " THEN " + t.retryTime + " END"
	}
	c.group += " <= " + c.latestRetryTimeExpr(t, f)
	return c, nil
}

// cachedOldestInGroupSQL returns a PostgreSQL expression for the sequence number of the oldest unsent row in a row's ordering group. It has
// the same value as dialectExpressions.firstSeq, but looks up each large group only once per query. A group is large if it has more than
// largeOrderingGroupRows of the next maxRowsPerSearch rows. The lookup is slow because, until a vacuum, PostgreSQL also reads the index
// entries of the group's deleted rows.
func (c *filterSQL) cachedOldestInGroupSQL(t *dialectExpressions, f outbox.Filter) string {
	long := fmt.Sprint("SELECT lane FROM (SELECT lane FROM {t} WHERE seq > ", c.bindArg(f.After), " ORDER BY seq LIMIT ", maxRowsPerSearch,
		") w GROUP BY lane HAVING COUNT(*) > ", largeOrderingGroupRows)
	return "COALESCE(((SELECT jsonb_object_agg(m.lane::text, " + t.firstSeq + ") FROM (" + long + ") m) ->> m.lane::text)::bigint, " + t.firstSeq + ")"
}

// latestRetryTimeExpr returns an SQL expression for a cutoff time: a row passes filter f only if its retry time is at or before the cutoff.
// The cutoff is the current time, unless f skips or postpones the retries of the row's topic.
func (c *filterSQL) latestRetryTimeExpr(t *dialectExpressions, f outbox.Filter) string {
	if f.UntriedOnly {
		return "0"
	}
	var cases []string
	if len(f.SkipRetries) > 0 {
		cases = append(cases, t.topic+" IN "+c.bindTopicList(f.SkipRetries)+" THEN 0")
	}
	for topic, d := range f.Overdue {
		cases = append(cases, t.topic+" = "+c.bindArg(topic)+" THEN {now} - "+c.bindArg(d.Milliseconds()))
	}
	if len(cases) == 0 {
		return "{now}"
	}
	return "CASE WHEN " + strings.Join(cases, " WHEN ") + " ELSE {now} END"
}

func (c *filterSQL) bindArg(arg any) string {
	c.args = append(c.args, arg)
	return "?"
}

func (c *filterSQL) bindTopicList(topics []string) string {
	for _, topic := range topics {
		c.bindArg(topic)
	}
	return "(" + sqldb.List(len(topics)) + ")"
}
