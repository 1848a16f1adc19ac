package sqldb_test

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

// The servers of scripts/with-databases are in a zone in which it was 02:30 twice on 25 October 2026.
func TestNowInTheHourThatComesTwice(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		for _, zone := range []string{"SYSTEM", "+08:00", "-03:30"} {
			for hour := range 3 {
				at := time.Date(2026, 10, 25, hour, 30, 0, 250e6, time.UTC)
				testdb.Exec(t, db, d, fmt.Sprintf("SET time_zone = '%s', timestamp = %d.25", zone, at.Unix()))
				require.Equal(t, at.UnixMilli(), testdb.Number(t, db, d, "SELECT {now}"), zone)
			}
		}
	}, sqldb.MySQL)
}

// If time went on within a statement, a lane of an outbox could rest for its first message and be free for its second.
func TestNowIsTheSameForAllRows(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		times := map[int64]bool{}
		require.NoError(t, d.Query(t.Context(), db, func(scan func(...any) error) error {
			var now int64
			err := scan(&now)
			times[now] = true
			return err
		}, "WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 100) SELECT (SELECT {now} WHERE a.n + b.n > 0) FROM r a, r b"))
		require.Len(t, times, 1)
	})
}
