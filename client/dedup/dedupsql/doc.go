// Package dedupsql is a store for package dedup that records handled messages in the application's database: PostgreSQL, MySQL or SQLite,
// with any database/sql driver.
//
// The package also offers a stronger guarantee. If a handler records the message in the same transaction as its own database changes, those
// changes take effect exactly once, even after a crash:
//
//	err := sqldb.Postgres.Within(ctx, db, func(tx *sql.Tx) error {
//		first, err := store.OnceFor(ctx, tx, "billing", m, m.ID())
//		if err != nil || !first {
//			return err
//		}
//		return bill(ctx, tx, m)
//	})
//
// A handler that calls OnceFor may also be wrapped by a dedup.Dedup with the same name ("billing" above). The Dedup filters out most
// duplicates, and prevents concurrent attempts on one message.
//
// # Table
//
// The table metaq_dedup has one row for each message that is being handled, or was handled within the last week. [Table] changes the name,
// and [Keep] the period. A message with a business key or an application-chosen ID uses three rows. Expired rows are deleted by handlers,
// by OnceFor, and by [Store.DeleteExpired]. [Store.Migrate] creates the table; [Schema] returns the statements for use with your own
// migration tool.
//
// Goroutines: on PostgreSQL and MySQL, OnceFor starts one at a time, which deletes expired rows for at most a minute. Files: none.
package dedupsql
