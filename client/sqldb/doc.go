// Package sqldb contains the SQL support shared by the packages that store data in the application's database: the [Dialect], portable
// statements, and schema migrations ([Migrate]).
//
// PostgreSQL, MySQL (including MariaDB) and SQLite are supported. The application chooses the driver; the package uses only database/sql.
//
// A statement is written once, with ? for arguments and placeholders in braces for the parts that differ between dialects:
//
//	sqldb.Postgres.SQL("UPDATE t SET until = {now} + ? WHERE id = ?")
//
// A database may abort a transaction that conflicts with another, especially at high isolation levels. [Retry] runs it again:
//
//	err := sqldb.Retry(ctx, func() error { return sqldb.Postgres.Within(ctx, db, transfer) })
//
// Goroutines: none. Files: none. Tables: metaq_schema, which records the schema version of each package's tables.
package sqldb
