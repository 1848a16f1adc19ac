package testdb

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"

	_ "modernc.org/sqlite" // its driver

	"github.com/metaqio/metaq/client/sqldb"
)

// Test is a test with an empty database.
type Test = func(t *testing.T, db *sql.DB, d sqldb.Dialect)

// setup is one way to open a database.
type setup struct {
	name    string
	d       sqldb.Dialect
	server  string // the variable that tells where it is
	setting string // for open
	open    func(t *testing.T, at, setting string) *sql.DB
}

var (
	usual = []setup{
		{"SQLite", sqldb.SQLite, "", "_pragma=busy_timeout(20000)&_pragma=journal_mode(WAL)&_txlock=immediate", file},
		{"PostgreSQL", sqldb.Postgres, "METAQ_TEST_POSTGRES", "read committed", postgres},
		{"MySQL", sqldb.MySQL, "METAQ_TEST_MYSQL", "", mySQL},
	}
	proxy    = setup{"PgBouncer", sqldb.Postgres, "METAQ_TEST_PGBOUNCER", "", pooled}
	deferred = setup{"SQLite deferred", sqldb.SQLite, "", "_pragma=busy_timeout(60000)&_pragma=journal_mode(WAL)", file}
	unusual  = []setup{
		proxy,
		deferred,
		{"SQLite without options", sqldb.SQLite, "", "", file},
		{"PostgreSQL repeatable read", sqldb.Postgres, "METAQ_TEST_POSTGRES", "repeatable read", postgres},
		{"PostgreSQL serializable", sqldb.Postgres, "METAQ_TEST_POSTGRES", "serializable", postgres},
		{"MySQL read uncommitted", sqldb.MySQL, "METAQ_TEST_MYSQL", "READ-UNCOMMITTED", mySQL},
		{"MySQL read committed", sqldb.MySQL, "METAQ_TEST_MYSQL", "READ-COMMITTED", mySQL},
		{"MySQL serializable", sqldb.MySQL, "METAQ_TEST_MYSQL", "SERIALIZABLE", mySQL},
	}
)

// Each runs a test with each database that is there, or with those of some dialects.
func Each(t *testing.T, test Test, only ...sqldb.Dialect) {
	t.Helper()
	run(t, usual, test, only)
}

// EachIsolation is [Each] at every isolation level, through PgBouncer, and with SQLite opened in ways in which transactions do not wait for each other by themselves.
func EachIsolation(t *testing.T, test Test, only ...sqldb.Dialect) {
	t.Helper()
	run(t, slices.Concat(usual, unusual), test, only)
}

// EachDeferred is [Each] with transactions of SQLite that ask for the write lock only when they write, as drivers have it by default, and through PgBouncer.
func EachDeferred(t *testing.T, test Test) {
	t.Helper()
	run(t, append([]setup{deferred, proxy}, usual[1:]...), test, nil)
}

func run(t *testing.T, setups []setup, test Test, only []sqldb.Dialect) {
	t.Helper()
	ran := false
	for _, s := range setups {
		at := os.Getenv(s.server)
		if s.server != "" && at == "" || only != nil && !slices.Contains(only, s.d) {
			continue
		}
		ran = true
		t.Run(s.name, func(t *testing.T) { test(t, s.open(t, at, s.setting), s.d) })
	}
	if !ran {
		t.Skipf("missing: a server of %v, which scripts/with-databases starts", only)
	}
}

// Exec runs statements, written as for [sqldb.Dialect.SQL], that have to succeed.
func Exec(t *testing.T, on sqldb.Runner, d sqldb.Dialect, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		_, err := d.Exec(t.Context(), on, statement)
		must(t, err)
	}
}

// Number is the result of a query for one number, or 0 if it finds no row.
func Number(t *testing.T, on sqldb.Runner, d sqldb.Dialect, query string) (n int64) {
	t.Helper()
	must(t, d.Query(t.Context(), on, func(scan func(...any) error) error { return scan(&n) }, query))
	return n
}

// Together calls do from n goroutines at once. All have to succeed.
func Together(t *testing.T, n int, do func(i int) error) {
	t.Helper()
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = do(i) })
	}
	running.Wait()
	must(t, errors.Join(errs...))
}

// Plain runs a transaction as applications do without package sqldb.
func Plain(ctx context.Context, db *sql.DB, do func(tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := do(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// Released does what the first release did to migrate a table: it runs steps, and notes a version.
func Released(t *testing.T, db *sql.DB, d sqldb.Dialect, table string, version int, steps ...string) {
	t.Helper()
	Exec(t, db, d, "CREATE TABLE IF NOT EXISTS metaq_schema (name VARCHAR(100) PRIMARY KEY, version BIGINT NOT NULL)",
		"INSERT INTO metaq_schema (name, version) VALUES ('"+table+"', "+strconv.Itoa(version)+")")
	Exec(t, db, d, steps...)
}

// SQLite opens a file as an application should that has several processes: readers do not wait, and writers wait for each other. The first connection
// is made here, alone: while a new file goes over to the write-ahead log, SQLite refuses others at once, whatever their time to wait. Pragmas are further
// ones, such as "synchronous(OFF)" where nobody cuts the power.
func SQLite(path string, pragmas ...string) (*sql.DB, error) {
	options := url.Values{"_pragma": append([]string{"busy_timeout(20000)", "journal_mode(WAL)", "synchronous(FULL)"}, pragmas...), "_txlock": {"immediate"}}
	db, err := sql.Open("sqlite", "file:"+path+"?"+options.Encode())
	if err != nil {
		return nil, err
	}
	if err := db.Ping(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
