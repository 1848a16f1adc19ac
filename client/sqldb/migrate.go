package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"unicode/utf8"
)

// Migrate upgrades the set of tables called name to its latest schema. steps lists, in order, all statements that have ever created or
// changed the tables, written as for [Dialect.SQL]. Steps that were already applied are skipped. Any number of processes may call Migrate
// at once; a process fails after waiting a minute for another. If there is nothing to do, Migrate only reads.
//
// An interrupted migration continues with the next call. A step is committed together with its number, except that MySQL commits each
// schema change at once. The next step therefore counts as done if the one table, index or column that it creates exists. Other schema
// changes for MySQL must be idempotent (DROP TABLE IF EXISTS).
//
// Migrate works through a PostgreSQL proxy with transaction pooling, unless a step cannot run in a transaction (CREATE INDEX CONCURRENTLY).
func Migrate(ctx context.Context, db *sql.DB, d Dialect, name string, steps []string) error {
	m := migration{d: d, versions: versions, name: name, steps: steps}
	if err := m.run(ctx, db); err != nil {
		return fmt.Errorf("migrate tables of %s: %w", name, err)
	}
	return nil
}

// MigrateTable is [Migrate] for steps that create one table and its related objects. If the table's name has a schema, its version is
// stored in that schema too. A step counts as done if its table, index, column or rows exist, so manually created tables are adopted. With
// MySQL, it refuses non-transactional storage engines and sessions without autocommit.
func MigrateTable(ctx context.Context, db *sql.DB, d Dialect, table string, steps []string) error {
	schema, name := split(table)
	m := migration{d: d, versions: schema + versions, name: name, steps: steps, adopt: true}
	err := Check(db, d, table)
	if err == nil {
		err = m.run(ctx, db)
	}
	if err == nil && d == MySQL {
		err = checkMySQL(ctx, db, table)
	}
	if err != nil {
		return fmt.Errorf("migrate tables of %s: %w", table, err)
	}
	return nil
}

// The table that records the last applied step for each name, and the maximum length of a name.
const (
	versions    = "metaq_schema"
	longestName = 100
)

type migration struct {
	d        Dialect
	versions string // that table, with its schema
	name     string
	steps    []string
	adopt    bool // any step may have been applied without being recorded
	begun    bool // this call has done a step, so the next one was not interrupted
}

func (m *migration) run(ctx context.Context, db *sql.DB) error {
	switch {
	case !m.d.Known():
		return errors.New(m.d.String())
	case m.d != SQLite && utf8.RuneCountInString(m.name) > longestName:
		return fmt.Errorf("the name has more than %d characters", longestName)
	}
	at := 0
	if m.d.QueryCommitted(ctx, db, into(&at), m.version(), m.name) == nil && at == len(m.steps) {
		return nil
	} // an error says that there is no table yet, or it comes again below
	var c *sql.Conn
	err := Retry(ctx, func() (err error) { // the pragmas of a new connection may find SQLite's file locked
		c, err = db.Conn(ctx)
		return err
	})
	if err != nil {
		return err
	}
	defer c.Close()
	for done := false; !done && err == nil; {
		err = m.d.locked(ctx, c, func() (err error) {
			done, err = m.advance(ctx, c)
			return err
		})
	}
	return err
}

// version is the query for the number of the last step.
func (m *migration) version() string { return "SELECT version FROM " + m.versions + " WHERE name = ?" }

// advance does the next step, under the lock. With SQLite, where it takes several to change a table, it does all.
func (m *migration) advance(ctx context.Context, c *sql.Conn) (done bool, err error) {
	first := []string{"CREATE TABLE IF NOT EXISTS " + m.versions + " (name VARCHAR(100) PRIMARY KEY, version BIGINT NOT NULL)"}
	if m.d == MySQL {
		first = append(first, "BEGIN") // not earlier: CREATE commits
	}
	if err := run(ctx, c, first...); err != nil {
		return false, err
	}
	if _, err := m.d.Exec(ctx, c, "{insert new} "+m.versions+" (name, version) VALUES (?, 0) {or leave}", m.name); err != nil {
		return false, err
	}
	at := -1
	switch err := m.d.Query(ctx, c, into(&at), m.version(), m.name); {
	case err != nil:
		return false, err
	case at < 0:
		return false, fmt.Errorf("table %s cannot hold the name, or has a version below 0 for it", m.versions)
	case at > len(m.steps):
		return false, fmt.Errorf("they have version %d, and this program knows %d at most: it is too old for them", at, len(m.steps))
	}
	for _, step := range m.steps[at:] {
		at++
		if err := m.step(ctx, c, m.d.SQL(step)); err != nil {
			return false, fmt.Errorf("step %d: %w", at, err)
		}
		m.begun = true
		if m.d != SQLite {
			break
		}
	}
	_, err = m.d.Exec(ctx, c, "UPDATE "+m.versions+" SET version = ? WHERE name = ?", at, m.name)
	return at == len(m.steps), err
}
