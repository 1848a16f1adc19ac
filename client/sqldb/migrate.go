package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"unicode/utf8"
)

// Migrate upgrades a set of tables to its latest schema. name identifies the set in the table metaq_schema, which records how many steps
// have been applied. steps lists, in order, all statements that have ever created or changed the tables, written as for [Dialect.SQL].
// Steps that were already applied are skipped. If there is nothing to do, Migrate only reads. Any number of processes may call Migrate at
// once; a process fails after waiting a minute for another.
//
// An interrupted migration continues with the next call. Each step is committed together with the count of applied steps. MySQL, however,
// commits a schema change at once, so a crash can leave a step applied but not counted. If the first uncounted step creates one table,
// index or column that already exists, the step therefore counts as done. Other schema changes for MySQL must be idempotent, such as DROP
// TABLE IF EXISTS.
//
// Migrate works through a PostgreSQL proxy with transaction pooling, unless a step cannot run in a transaction (CREATE INDEX CONCURRENTLY).
func Migrate(ctx context.Context, db *sql.DB, d Dialect, name string, steps []string) error {
	m := migration{d: d, versionTable: versionTable, name: name, steps: steps}
	if err := m.run(ctx, db); err != nil {
		return fmt.Errorf("migrate tables of %s: %w", name, err)
	}
	return nil
}

// MigrateTable is [Migrate] for steps that create one table and its related objects. If the table's name has the form SCHEMA.NAME, the
// count of applied steps is stored in SCHEMA.metaq_schema. Any step counts as done if the table, index, column or rows that it creates
// exist, so manually created tables are accepted. With MySQL, a non-transactional storage engine or a session without autocommit is an
// error.
func MigrateTable(ctx context.Context, db *sql.DB, d Dialect, table string, steps []string) error {
	schema, name := splitTableName(table)
	m := migration{d: d, versionTable: schema + versionTable, name: name, steps: steps, adopt: true}
	err := Check(db, d, table)
	if err == nil {
		err = m.run(ctx, db)
	}
	if err == nil && d == MySQL {
		err = checkMySQLSettings(ctx, db, table)
	}
	if err != nil {
		return fmt.Errorf("migrate tables of %s: %w", table, err)
	}
	return nil
}

// The table that records how many migration steps were applied to each named set of tables, and the maximum length of such a name.
const (
	versionTable           = "metaq_schema"
	maxMigrationNameLength = 100
)

type migration struct {
	d            Dialect
	versionTable string // the table that records the count of applied steps, with its schema if it has one
	name         string
	steps        []string
	adopt        bool // accept tables that were created manually: any step may have been applied without being recorded
	appliedStep  bool // this run has applied a step, so the later steps cannot be left over from an interrupted run
}

func (m *migration) run(ctx context.Context, db *sql.DB) error {
	switch {
	case !m.d.Known():
		return errors.New(m.d.String())
	case m.d != SQLite && utf8.RuneCountInString(m.name) > maxMigrationNameLength:
		return fmt.Errorf("the name has more than %d characters", maxMigrationNameLength)
	}
	applied := 0
	// Return early if all steps are applied. An error of this query is ignored: either the version table does not exist yet, or the
	// migration itself reports the same error.
	if m.d.QueryCommitted(ctx, db, scanInto(&applied), m.versionQuery(), m.name) == nil && applied == len(m.steps) {
		return nil
	}
	var c *sql.Conn
	// Retry connecting, because the PRAGMA statements that a new SQLite connection runs fail while the file is locked.
	err := Retry(ctx, func() (err error) {
		c, err = db.Conn(ctx)
		return err
	})
	if err != nil {
		return err
	}
	defer c.Close()
	for done := false; !done && err == nil; {
		err = m.d.withMigrationLock(ctx, c, func() (err error) {
			done, err = m.applyNextStep(ctx, c)
			return err
		})
	}
	return err
}

// versionQuery returns the query for the number of the last applied step.
func (m *migration) versionQuery() string {
	return "SELECT version FROM " + m.versionTable + " WHERE name = ?"
}

// applyNextStep applies the next migration step, and reports whether all steps are now applied. The caller holds the migration lock. With
// SQLite it applies all remaining steps in one transaction, because changing a table there takes several steps.
func (m *migration) applyNextStep(ctx context.Context, c *sql.Conn) (done bool, err error) {
	first := []string{"CREATE TABLE IF NOT EXISTS " + m.versionTable + " (name VARCHAR(100) PRIMARY KEY, version BIGINT NOT NULL)"}
	if m.d == MySQL {
		first = append(first, "BEGIN") // in MySQL, BEGIN must follow CREATE TABLE, which commits implicitly
	}
	if err := execStatements(ctx, c, first...); err != nil {
		return false, err
	}
	if _, err := m.d.Exec(ctx, c, "{insert new} "+m.versionTable+" (name, version) VALUES (?, 0) {or leave}", m.name); err != nil {
		return false, err
	}
	applied := -1
	switch err := m.d.Query(ctx, c, scanInto(&applied), m.versionQuery(), m.name); {
	case err != nil:
		return false, err
	case applied < 0:
		return false, fmt.Errorf("table %s cannot hold the name, or has a version below 0 for it", m.versionTable)
	case applied > len(m.steps):
		return false, fmt.Errorf("the tables have version %d, and this program knows %d at most: the program is too old", applied, len(m.steps))
	}
	for _, step := range m.steps[applied:] {
		applied++
		if err := m.applyStep(ctx, c, m.d.SQL(step)); err != nil {
			return false, fmt.Errorf("step %d: %w", applied, err)
		}
		m.appliedStep = true
		if m.d != SQLite {
			break
		}
	}
	_, err = m.d.Exec(ctx, c, "UPDATE "+m.versionTable+" SET version = ? WHERE name = ?", applied, m.name)
	return applied == len(m.steps), err
}
