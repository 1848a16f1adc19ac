// Package testdb gives tests the databases that the public packages work with. It is in the test module, so that users get no driver from us.
//
// SQLite is always there, in a file of the test. PostgreSQL and MySQL are tested as well where METAQ_TEST_POSTGRES and METAQ_TEST_MYSQL say how to
// reach one, in the form of their drivers:
//
//	METAQ_TEST_POSTGRES=postgres://postgres@127.0.0.1:5432/postgres METAQ_TEST_MYSQL='root@tcp(127.0.0.1:3306)/' go test ./test/client/...
//
// METAQ_TEST_PGBOUNCER names a proxy that pools by transaction and leads to any database of a PostgreSQL. scripts/with-databases starts all of them.
//
// Each test has a schema of its own, which is dropped when it ends.
//
// Goroutines: those of the drivers, until the test ends. Files: the test's.
package testdb
