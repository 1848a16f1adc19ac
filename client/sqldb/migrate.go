package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"unicode/utf8"
)

// Migrate brings the tables of a package, known by a name, to their newest form: steps are all statements that ever made and changed them, in order,
// each written as for [Dialect.SQL]. Those that the database had already are left out. Any number of processes may call it at the same time; one
// that has waited a minute for another fails. When there is nothing to do it only reads.
//
// After an interruption the next call goes on. A step is committed together with its number, except that MySQL commits each change of a table at
// once. So the next step counts as done if the one table, index or column that it makes is there; other changes of MySQL's tables have to bear being
// repeated (DROP TABLE IF EXISTS).
//
// It works through a proxy that pools PostgreSQL's connections by transaction, unless a step cannot run in one (CREATE INDEX CONCURRENTLY).
func Migrate(ctx context.Context, db *sql.DB, d Dialect, name string, steps []string) error {
	m := migration{d: d, versions: versions, name: name, steps: steps}
	if err := m.run(ctx, db); err != nil {
		return fmt.Errorf("migrate tables of %s: %w", name, err)
	}
	return nil
}

// MigrateTable is [Migrate] for steps that make a table with what belongs to it. If its name has a schema, its version is kept in that schema too.
// Every step whose table, index, column or rows are there counts as done, so that tables are adopted which were made by hand. With MySQL it
// refuses what breaks transactions: a storage engine without them, and sessions without autocommit.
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

// The table that has the number of the last step for each name, and how long a name can be there.
const (
	versions    = "metaq_schema"
	longestName = 100
)

type migration struct {
	d        Dialect
	versions string // that table, with its schema
	name     string
	steps    []string
	adopt    bool // any step may have been done without a note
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
