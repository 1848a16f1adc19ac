package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// tableNamePattern matches valid table names, with or without a schema. A name has at most 51 characters, because index names add a suffix
// to it and PostgreSQL truncates names to 63 bytes.
var tableNamePattern = regexp.MustCompile(`^([A-Za-z_]\w{0,50}|([A-Za-z_]\w{0,62}\.){1,2}\w{1,51})$`)

// Check validates a database handle, its dialect and a table name.
func Check(db *sql.DB, d Dialect, table string) error {
	if db == nil || !d.Known() {
		return fmt.Errorf("it needs a database and its dialect, not %v", d)
	}
	if !tableNamePattern.MatchString(table) {
		return fmt.Errorf("option Table: %q is no name of a table: NAME or SCHEMA.NAME of letters, digits and _, with at most 51 in NAME", table)
	}
	return nil
}

// All translates each statement into the dialect, as [Dialect.SQL] does.
func (d Dialect) All(statements []string) []string {
	all := make([]string, len(statements))
	for i, s := range statements {
		all[i] = d.SQL(s)
	}
	return all
}

// CreateIndex returns the statement that creates an index on columns. The index is named after the table, plus suffix. The table's name may
// have a schema.
func (d Dialect) CreateIndex(table, suffix, columns string) string {
	_, index := splitTableName(table)
	if d == SQLite { // SQLite expects the schema in the index name; the other databases expect it in the table name
		index, table = table, index
	}
	return "CREATE INDEX " + index + "_" + suffix + " ON " + table + " (" + columns + ")"
}

// DeleteByKey returns the statement that deletes n rows (at least one) by their primary key column. The caller may append "AND" and a
// condition. For MySQL the statement is a join: given an IN list, MySQL scans a small table in full and waits for every transaction that
// has locked one of its rows.
func (d Dialect) DeleteByKey(table, column string, n int) string {
	if d != MySQL {
		return "DELETE FROM " + table + " WHERE " + column + " IN (" + List(n) + ")"
	}
	keys := "(SELECT ? AS metaq_key" + strings.Repeat(" UNION ALL SELECT ?", n-1) + ") AS metaq_keys"
	return "DELETE " + table + " FROM " + keys + " STRAIGHT_JOIN " + table + " FORCE INDEX (PRIMARY) WHERE " + column + " = metaq_key"
}

// splitTableName splits a table name into its schema, including the final dot, and the rest. schema is empty if there is none.
func splitTableName(table string) (schema, name string) {
	at := strings.LastIndexByte(table, '.') + 1
	return table[:at], table[at:]
}

// checkMySQLSettings returns an error for two unsafe configurations. With a non-transactional storage engine, MySQL silently ignores a
// rollback. With autocommit off, a statement outside a transaction is never committed.
func checkMySQLSettings(ctx context.Context, db *sql.DB, table string) error {
	schema, name := splitTableName(table)
	engine, transactions, autocommit := "", true, true
	err := MySQL.QueryCommitted(ctx, db, scanInto(&engine, &transactions, &autocommit), `SELECT e.engine, e.transactions = 'YES', @@autocommit + 0
FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine
WHERE t.table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND t.table_name = ?`, strings.TrimSuffix(schema, "."), name)
	switch {
	case err != nil:
		return fmt.Errorf("read storage engine: %w", err)
	case !transactions:
		return fmt.Errorf("storage engine %s has no transactions: see default_storage_engine, and run ALTER TABLE %s ENGINE=InnoDB", engine, table)
	case !autocommit:
		return errors.New("autocommit is off, so that statements outside of transactions would be lost: connect with autocommit=1")
	}
	return nil
}
