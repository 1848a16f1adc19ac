// Package sqldb is what the packages have in common that keep something in the application's own database: which [Dialect] it speaks, how
// statements are written for it, and how tables are made and changed ([Migrate]).
//
// PostgreSQL, MySQL (and MariaDB) and SQLite are known. The driver is the application's choice: the package imports database/sql and nothing else.
//
// Statements are written once, with ? for arguments and words in braces for what differs:
//
//	sqldb.Postgres.SQL("UPDATE t SET until = {now} + ? WHERE id = ?")
//
// A database may abort a transaction because of others, the more often the higher its isolation level is. [Retry] runs it again:
//
//	err := sqldb.Retry(ctx, func() error { return sqldb.Postgres.Within(ctx, db, transfer) })
//
// Goroutines: none. Files: none. Tables: metaq_schema, which says how far the tables of each package are.
package sqldb
