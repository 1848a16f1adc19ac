//go:build java

package cluster_test

import (
	"database/sql"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/sqldb"
)

// The tests of sdk/java are started by test/java/run, which builds their Java programs.

// database is a server that can be killed, with its default durability.
type database struct {
	*sql.DB
	t           testing.TB
	dialect     sqldb.Dialect
	jdbc        string
	start, kill func()
}

var javaDialects = []sqldb.Dialect{sqldb.Postgres, sqldb.MySQL}

func startDatabase(t testing.TB, dialect sqldb.Dialect) *database {
	d := &database{t: t, dialect: dialect}
	if dialect == sqldb.MySQL {
		d.startMariaDB()
		return d
	}
	p := startPostgres(t)
	d.jdbc, d.start, d.kill = p.jdbc(), p.start, p.kill
	d.open("pgx", "postgres://postgres@"+p.address+"/postgres?sslmode=disable")
	return d
}

func (d *database) open(driver, source string) {
	var err error
	d.DB, err = sql.Open(driver, source)
	require.NoError(d.t, err)
	d.SetMaxIdleConns(0) // they would not outlast a kill
	d.t.Cleanup(func() { d.Close() })
}

func (d *database) startMariaDB() {
	address, dir, log := newNode(d.t).address, d.t.TempDir(), logFile(d.t)
	d.jdbc = "jdbc:mariadb://" + address + "/shop?user=root"
	d.open("mysql", "root@tcp("+address+")/shop")
	host, port, _ := net.SplitHostPort(address)
	require.NoError(d.t, os.Mkdir(filepath.Join(dir, "shop"), 0o700)) // a folder is a database
	var server *exec.Cmd
	d.start = func() {
		server = command(d.t.Context(), "mariadbd", "--no-defaults", "--user=root", "--datadir="+dir, "--tmpdir="+dir, "--socket=", "--bind-address="+host,
			"--port="+port, "--skip-grant-tables", "--skip-name-resolve", "--innodb-use-native-aio=0", "--innodb-stats-persistent=0")
		server.Stdout, server.Stderr = log, log
		require.NoError(d.t, server.Start())
		eventually(d.t, func() error { return d.PingContext(d.t.Context()) })
	}
	d.kill = func() {
		server.Process.Kill()
		server.Wait()
	}
	d.t.Cleanup(d.kill)
	d.start()
	// A new data folder can be recovered from a crash only after it was closed once.
	require.NoError(d.t, server.Process.Signal(syscall.SIGTERM))
	require.NoError(d.t, server.Wait())
	d.start()
}

func (d *database) exec(statements ...string) {
	d.t.Helper()
	for _, s := range statements {
		_, err := d.ExecContext(d.t.Context(), s)
		require.NoError(d.t, err, s)
	}
}

func (d *database) column(query string) (values []string) {
	d.t.Helper()
	require.NoError(d.t, d.dialect.Query(d.t.Context(), d.DB, func(scan func(...any) error) error {
		values = append(values, "")
		return scan(&values[len(values)-1])
	}, query))
	return values
}

func (d *database) number(query string) (n int) {
	d.t.Helper()
	require.NoError(d.t, d.QueryRowContext(d.t.Context(), query).Scan(&n), query)
	return n
}

// classPath is the code of a module of test/java, a folder or a jar, with its libraries.
func classPath(t testing.TB, module, code string) string {
	target, err := filepath.Abs(filepath.Join("../java", module, "target"))
	require.NoError(t, err)
	libraries, err := os.ReadFile(filepath.Join(target, "classpath"))
	require.NoError(t, err, "use test/java/run")
	return filepath.Join(target, code) + ":" + string(libraries)
}

// startJava starts a class of test/java/clients, whose comment lists its arguments.
func startJava(t testing.TB, g group, options []string, class string, args ...string) *jvm {
	j := newJVM(t, g, slices.Concat(options, []string{"-cp", classPath(t, "clients", "classes"), "metaq.test." + class}, args)...)
	j.restart()
	return j
}
