package outboxsql

import (
	"context"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/client/sqldb"
)

// partitionCount is the number of partitions of the outbox table. One process at a time leases a partition for sending. The partition of a
// message, which is stored in the column slot, is given by the low bits of its ordering group (see outbox.Lane).
const partitionCount = 64

// migrationSteps returns all migration statements, in order. New ones may only be appended.
func migrationSteps(d sqldb.Dialect, table string) []string {
	numbers := make([]string, partitionCount)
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

// Schema returns the statements that [Store.Migrate] runs, in order. Later versions only append to the list.
func Schema(d sqldb.Dialect, table string) []string { return d.All(migrationSteps(d, table)) }

// Migrate creates or upgrades the tables. Any number of processes may call it at the same time.
func (s *Store) Migrate(ctx context.Context) error {
	return sqldb.MigrateTable(ctx, s.db, s.d, s.table, migrationSteps(s.d, s.table))
}
