package outboxsql

import (
	"context"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/client/sqldb"
)

// slots is how many parts the lanes are in. The low bits of a lane are its slot.
const slots = 64

// steps are all statements that ever made and changed the tables. Only what comes behind them may be new.
func steps(d sqldb.Dialect, table string) []string {
	numbers := make([]string, slots)
	for i := range numbers {
		numbers[i] = fmt.Sprintf("(%d, '', 0)", i)
	}
	all := []string{
		`CREATE TABLE {t} (
	seq {serial},
	id VARCHAR(255) NOT NULL,
	topic VARCHAR(255) NOT NULL,
	lane BIGINT NOT NULL,
	slot INTEGER NOT NULL,
	added BIGINT NOT NULL,
	attempts INTEGER NOT NULL DEFAULT 0,
	resume BIGINT NOT NULL DEFAULT 0,
	refused INTEGER NOT NULL DEFAULT 0,
	problem VARCHAR(1000) NOT NULL DEFAULT '',
	data {bytes} NOT NULL
)`,
		d.CreateIndex(table, "lane", "lane, refused, resume"),
		d.CreateIndex(table, "first", "lane, refused, seq"),
		"CREATE TABLE {t}_slots (slot INTEGER PRIMARY KEY, holder VARCHAR(64) NOT NULL, until BIGINT NOT NULL)",
		"INSERT INTO {t}_slots (slot, holder, until) VALUES " + strings.Join(numbers, ", "),
	}
	for i := range all {
		all[i] = strings.ReplaceAll(all[i], "{t}", table)
	}
	return all
}

// Schema is what [Store.Migrate] does, statement by statement. Those of later versions are added at the end.
func Schema(d sqldb.Dialect, table string) []string { return d.All(steps(d, table)) }

// Migrate makes the tables, or brings them to the newest form. Any number of processes may call it at the same time.
func (s *Store) Migrate(ctx context.Context) error {
	return sqldb.MigrateTable(ctx, s.db, s.d, s.table, steps(s.d, s.table))
}
