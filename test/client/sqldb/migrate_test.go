package sqldb_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

var things = []string{
	"CREATE TABLE things (id INTEGER, name VARCHAR(20) DEFAULT 'a, (b', price DECIMAL(9, 2), PRIMARY KEY (id))",
	"CREATE INDEX things_name ON things (name, price)",
	"ALTER TABLE things ADD COLUMN colour VARCHAR(9)",
	"INSERT INTO things (id, colour) VALUES (1, 'red')",
}

func TestMigrateAfterAStepThatWasNotNoted(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		for noted := range 3 {
			testdb.Released(t, db, d, "things", noted, things[:noted+1]...)
			require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", things))
			require.EqualValues(t, 1, testdb.Number(t, db, d, "SELECT COUNT(colour) FROM things"))
			testdb.Exec(t, db, d, "DROP TABLE things", "DROP TABLE metaq_schema")
		}
	})
}

func TestAStepIsCommittedWithItsNumber(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		testdb.Exec(t, db, d, "CREATE TABLE metaq_schema (name VARCHAR(100) PRIMARY KEY, version BIGINT NOT NULL CHECK (version < 4))")
		require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", things[:3]))
		require.Error(t, sqldb.Migrate(t.Context(), db, d, "things", things))
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM things"))
	})
}

func TestAStepThatWasNotDoneFailsEachTime(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		testdb.Exec(t, db, d, "CREATE TABLE things (id INTEGER PRIMARY KEY)")
		for range 2 {
			require.ErrorContains(t, sqldb.Migrate(t.Context(), db, d, "things", things), "another table")
			for _, step := range []string{"INSERT INTO things VALUES (1), (1)", "ALTER TABLE things ADD COLUMN id INTEGER, ADD COLUMN n INTEGER"} {
				require.ErrorContains(t, sqldb.Migrate(t.Context(), db, d, "things", []string{step}), "step 1")
			}
		}
	})
}

func TestMigrateWhileAnotherHasTheLock(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", things[:3]))
		require.NoError(t, sqldb.Within(t.Context(), db, func(other *sql.Tx) error {
			if d == sqldb.MySQL {
				testdb.Exec(t, other, d, "DO GET_LOCK('metaq_schema', 600)")
				defer testdb.Exec(t, other, d, "DO RELEASE_LOCK('metaq_schema')")
			} else {
				testdb.Exec(t, other, d, "SELECT pg_advisory_xact_lock(7163517)")
			}
			require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", things[:3]), "there is nothing to do")
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			require.Error(t, sqldb.Migrate(ctx, db, d, "things", things))
			return nil
		}))
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM things"))
		require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", things))
	}, sqldb.Postgres, sqldb.MySQL)
}

// GET_LOCK says by its result, and not by an error, that it has stopped waiting.
func TestMigrateWithALockThatWasNotGiven(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		other, err := db.Conn(t.Context())
		require.NoError(t, err)
		defer other.Close()
		testdb.Exec(t, other, d, "DO GET_LOCK('metaq_schema', 600)")
		defer testdb.Exec(t, other, d, "DO RELEASE_LOCK('metaq_schema')")
		ended := make(chan error, 1)
		go func() { ended <- sqldb.Migrate(t.Context(), db, d, "things", things) }()
		var waiter int64
		for waiter == 0 {
			require.Empty(t, ended)
			waiter = testdb.Number(t, other, d, "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND state = 'User lock'")
		}
		testdb.Exec(t, other, d, fmt.Sprint("KILL QUERY ", waiter))
		require.ErrorContains(t, <-ended, "lock: ")
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE()"))
	}, sqldb.MySQL)
}

func TestAStepThatRunsInNoTransaction(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", []string{things[0], "CREATE INDEX CONCURRENTLY things_name ON things (name)"}))
		testdb.Exec(t, db, d, "DROP INDEX things_name")
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()"))
	}, sqldb.Postgres)
}

func TestNamesOfTables(t *testing.T) {
	long := strings.Repeat("x", 51)
	for _, name := range []string{"t", "app.t", "shop.app.t", long, long + "." + long} {
		require.NoError(t, sqldb.Check(&sql.DB{}, sqldb.Postgres, name))
	}
	for _, name := range []string{"", "app.", ".t", "a..t", "a.b.c.d", "1t", "a-b", long + "x"} {
		require.ErrorContains(t, sqldb.Check(&sql.DB{}, sqldb.Postgres, name), "option Table", name)
	}
}
