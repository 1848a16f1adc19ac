// Package testdb provides the databases for the tests of the public packages. It is in the test module, so that users of MetaQ do not
// depend on database drivers.
//
// SQLite is always available, in a temporary file. PostgreSQL and MySQL are also tested if METAQ_TEST_POSTGRES and METAQ_TEST_MYSQL
// contain connection strings for their drivers:
//
//	METAQ_TEST_POSTGRES=postgres://postgres@127.0.0.1:5432/postgres METAQ_TEST_MYSQL='root@tcp(127.0.0.1:3306)/' go test ./test/client/...
//
// METAQ_TEST_PGBOUNCER names a proxy in transaction pooling mode that forwards to any database of a PostgreSQL server.
// scripts/with-databases starts all of these servers.
//
// Each test has its own schema, which is dropped when the test ends.
//
// Goroutines: those of the drivers, until the test ends. Files: the temporary SQLite file of each test.
package testdb
