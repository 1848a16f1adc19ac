// Package dedupsql has the application's own database know which messages were handled: PostgreSQL, MySQL or SQLite, by any driver of database/sql.
//
// It is a store for package dedup. And it can do better: noted in the transaction of the work itself, a message has its effect once, whatever dies when.
//
//	err := sqldb.Postgres.Within(ctx, db, func(tx *sql.Tx) error {
//		first, err := store.OnceFor(ctx, tx, "billing", m, m.ID())
//		if err != nil || !first {
//			return err
//		}
//		return bill(ctx, tx, m)
//	})
//
// Both go together, under the same name: a Dedup around such a handler spares it most messages that come again, and keeps others from trying at the same time.
//
// # Table
//
// metaq_dedup (named otherwise by [Table]) has a row for each message that is being handled, or was within the last week ([Keep]).
// A business key or a chosen ID takes three rows. Expired rows are deleted by handlers, by OnceFor, and by [Store.DeleteExpired].
// [Store.Migrate] makes the table; [Schema] gives the statements to those who do so themselves.
//
// Goroutines: on PostgreSQL and MySQL, OnceFor starts one at a time that deletes expired rows, for a minute at most. Files: none.
package dedupsql
