package testdb

import (
	"context"
	"crypto/rand"
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/metaqio/metaq/client/sqldb"
)

// Schema makes a schema, which is dropped when the test ends, and gives its name. SQLite attaches it to a connection, so db has only one from then on.
func Schema(t *testing.T, db *sql.DB, d sqldb.Dialect) string {
	t.Helper()
	switch d {
	case sqldb.Postgres:
		return create(t, db, "SCHEMA", " CASCADE")
	case sqldb.MySQL:
		return create(t, db, "SCHEMA", "")
	}
	db.SetMaxOpenConns(1)
	Exec(t, db, d, "ATTACH ':memory:' AS other")
	return "other"
}

// create makes a schema or a database for the time of a test.
func create(t *testing.T, admin *sql.DB, kind, drop string) string {
	t.Helper()
	name := "metaq_test_" + strings.ToLower(rand.Text()[:12])
	_, err := admin.ExecContext(t.Context(), "CREATE "+kind+" "+name)
	must(t, err)
	t.Cleanup(func() {
		_, err := admin.ExecContext(context.Background(), "DROP "+kind+" "+name+drop)
		must(t, err)
	})
	return name
}

// keep has a pool keep its connections, and closes it when the test ends.
func keep(t *testing.T, db *sql.DB) *sql.DB {
	t.Helper()
	t.Cleanup(func() { must(t, db.Close()) })
	db.SetMaxIdleConns(16)
	must(t, db.PingContext(t.Context())) // alone, see SQLite
	return db
}

func open(t *testing.T, driver, source string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, source)
	must(t, err)
	return keep(t, db)
}

func file(t *testing.T, _, options string) *sql.DB {
	t.Helper()
	return open(t, "sqlite", "file:"+filepath.Join(t.TempDir(), "test.db")+"?"+options)
}

func postgres(t *testing.T, at, isolation string) *sql.DB {
	t.Helper()
	config, err := pgx.ParseConfig(at)
	must(t, err)
	config.RuntimeParams["search_path"] = Schema(t, open(t, "pgx", at), sqldb.Postgres)
	config.RuntimeParams["default_transaction_isolation"] = isolation
	return keep(t, stdlib.OpenDB(*config))
}

// pooled makes a whole database, because the proxy passes no search path on.
func pooled(t *testing.T, at, _ string) *sql.DB {
	t.Helper()
	config, err := pgx.ParseConfig(at)
	must(t, err)
	config.Database = create(t, open(t, "pgx", at), "DATABASE", " WITH (FORCE)")
	return keep(t, stdlib.OpenDB(*config))
}

// mySQL gives sessions with an isolation level more that is unusual: they count rows that were found, not changed, and cut off what is too long.
func mySQL(t *testing.T, at, isolation string) *sql.DB {
	t.Helper()
	config, err := mysql.ParseDSN(at)
	must(t, err)
	admin := open(t, "mysql", at)
	config.DBName = Schema(t, admin, sqldb.MySQL)
	if isolation != "" {
		var name, value string
		must(t, admin.QueryRowContext(t.Context(), "SHOW VARIABLES WHERE variable_name IN ('transaction_isolation', 'tx_isolation')").Scan(&name, &value))
		config.Params, config.ClientFoundRows = map[string]string{name: "'" + isolation + "'", "sql_mode": "''"}, true
	}
	return open(t, "mysql", config.FormatDSN())
}
