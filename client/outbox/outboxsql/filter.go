package outboxsql

import (
	"context"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/sqldb"
)

// rowExpressions contains SQL expressions about the outbox row with the alias m. Each subquery reads one live index entry, regardless of the
// lane's length and the table's statistics.
type rowExpressions struct {
	topic     string // the row's topic, in a form that compares case-sensitively
	retryTime string // when the row's lane is due again, or 0 if the lane has not failed
	firstSeq  string // sequence number of the first waiting row of the lane
}

const whereUnrefusedInSameLane = " WHERE b.lane = m.lane AND b.refused = 0"

// postgresAndSQLiteExpressions are the expressions for PostgreSQL and SQLite. firstSeq uses >= because, with "b.lane = m.lane", PostgreSQL scans the primary
// key if most rows are in one lane.
var postgresAndSQLiteExpressions = rowExpressions{
	topic:     "m.topic",
	retryTime: "(SELECT MAX(b.resume) FROM {t} b" + whereUnrefusedInSameLane + ")",
	firstSeq:  "(SELECT b.seq FROM {t} b WHERE b.lane >= m.lane ORDER BY b.lane, b.refused, b.seq LIMIT 1)",
}

// loadRowExpressions returns the expressions for the store's dialect. The table must exist. MySQL needs its own expressions, because it ignores
// case, and reads a whole lane for MAX or without an index hint. The indexes are identified by their columns, because a manually created
// table may have other index names.
func (s *Store) loadRowExpressions(ctx context.Context) (*rowExpressions, error) {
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
	s.exprs.Store(&rowExpressions{
		topic:     "CAST(m.topic AS BINARY)",
		retryTime: "(SELECT b.resume FROM {t} b" + hints["lane,refused,resume"] + whereUnrefusedInSameLane + " ORDER BY b.resume DESC LIMIT 1)",
		firstSeq:  "(SELECT b.seq FROM {t} b" + hints["lane,refused,seq"] + whereUnrefusedInSameLane + " ORDER BY b.seq LIMIT 1)",
	})
	return s.exprs.Load(), nil
}

// filterSQL is an outbox.Filter translated to SQL.
type filterSQL struct {
	row  string // condition on the columns of the row itself
	lane string // condition that the row's lane is due, and does not begin before the filter's range
	args []any  // arguments of row, followed by the arguments of lane
}

// laneCheckMode says whether a query evaluates filterSQL.lane for each row or once for each lane.
type laneCheckMode int

const (
	checkLanePerRow laneCheckMode = iota
	checkLaneOnce
)

func (s *Store) translateFilter(ctx context.Context, f outbox.Filter, per laneCheckMode) (c filterSQL, err error) {
	t, err := s.loadRowExpressions(ctx)
	if err != nil {
		return c, err
	}
	// For "refused = 0", PostgreSQL expects few rows until it has analyzed a new backlog, and sorts all of them for each batch.
	c.row, c.lane = "m.refused <> 1", t.retryTime
	if f.After > 0 {
		c.row += " AND m.seq > " + c.bindArg(f.After)
	}
	if f.UpTo > 0 {
		c.row += " AND m.seq <= " + c.bindArg(f.UpTo)
	}
	if len(f.Skip) > 0 {
		c.row += " AND " + t.topic + " NOT IN " + c.bindTopicList(f.Skip)
	}
	if f.UntriedOnly || len(f.SkipRetries)+len(f.Overdue) > 0 { // a cheap check of the row avoids most subqueries
		c.row += " AND m.resume <= " + c.latestRetryTimeExpr(t, f)
	}
	if f.After > 0 {
		head := t.firstSeq
		if per == checkLanePerRow && s.d == sqldb.Postgres {
			head = c.cachedFirstSeqExpr(t, f)
		}
		c.lane = "CASE WHEN " + head + " > " + c.bindArg(f.After) + " THEN " + t.retryTime + " END"
	}
	c.lane += " <= " + c.latestRetryTimeExpr(t, f)
	return c, nil
}

// cachedFirstSeqExpr returns an expression like rowExpressions.firstSeq that looks up the first row of each long lane in the next window only once per query.
// The lookup is slow in PostgreSQL, which until a vacuum reads the index entries of all sent rows of the lane.
func (c *filterSQL) cachedFirstSeqExpr(t *rowExpressions, f outbox.Filter) string {
	long := fmt.Sprint("SELECT lane FROM (SELECT lane FROM {t} WHERE seq > ", c.bindArg(f.After), " ORDER BY seq LIMIT ", rowsPerSearch,
		") w GROUP BY lane HAVING COUNT(*) > ", longLaneRows)
	return "COALESCE(((SELECT jsonb_object_agg(m.lane::text, " + t.firstSeq + ") FROM (" + long + ") m) ->> m.lane::text)::bigint, " + t.firstSeq + ")"
}

// latestRetryTimeExpr returns an SQL expression for the latest retry time with which a lane passes the filter.
func (c *filterSQL) latestRetryTimeExpr(t *rowExpressions, f outbox.Filter) string {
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
