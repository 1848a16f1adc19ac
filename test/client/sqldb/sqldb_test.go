package sqldb_test

import (
	"database/sql"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestMigrateByManyAtOnce(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		first := []string{"CREATE TABLE things (id {serial}, name VARCHAR(20) {exact} NOT NULL, data {bytes})", "INSERT INTO things (name) VALUES ('one')"}
		second := append(first, "INSERT INTO things (name) VALUES ('two')")
		for _, steps := range [][]string{first, second, second} {
			var together sync.WaitGroup
			for range 8 {
				together.Go(func() { require.NoError(t, sqldb.Migrate(t.Context(), db, d, "things", steps)) })
			}
			together.Wait()
		}
		var names []string
		read := func(scan func(...any) error) error {
			var name string
			err := scan(&name)
			names = append(names, name)
			return err
		}
		require.NoError(t, d.Query(t.Context(), db, read, "SELECT name FROM things ORDER BY id"))
		require.Equal(t, []string{"one", "two"}, names)
		require.ErrorContains(t, sqldb.Migrate(t.Context(), db, d, "things", first), "too old")
		require.ErrorContains(t, sqldb.Migrate(t.Context(), db, d, "others", []string{"CREATE"}), "step 1")
	})
}

func TestWords(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		before := time.Now().UnixMilli()
		var now int64
		require.NoError(t, d.Query(t.Context(), db, func(scan func(...any) error) error { return scan(&now) }, "SELECT {now} + ?", 1000))
		require.WithinRange(t, time.UnixMilli(now-1000), time.UnixMilli(before-2), time.Now().Add(2*time.Millisecond), "the clock of the same machine")

		_, err := d.Exec(t.Context(), db, "CREATE TABLE w (name VARCHAR(20) {exact} PRIMARY KEY)")
		require.NoError(t, err)
		for name, want := range map[string]int64{"a": 1, "A": 1} {
			for _, changed := range []int64{want, 0} {
				n, err := d.Exec(t.Context(), db, "{insert new} w (name) VALUES (?) {or leave}", name)
				require.NoError(t, err)
				require.Equal(t, changed, n)
			}
		}
	})
	require.ErrorContains(t, sqldb.Migrate(t.Context(), nil, 0, "x", nil), "unknown dialect 0")
}
