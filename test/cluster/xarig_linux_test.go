//go:build xa

package cluster_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// The tests of XA are started by test/xa/run, which builds their Java programs.

var xaLong = os.Getenv("METAQ_XA_FORM") == "long"

func inCheckout(t testing.TB, path string) string {
	require.NotEmpty(t, os.Getenv("METAQ_XA"), "use test/xa/run")
	return filepath.Join(os.Getenv("METAQ_XA"), path)
}

// postgres is a server with its default durability.
type postgres struct {
	t       testing.TB
	address string
	dir     string
	log     *os.File
	cmd     *exec.Cmd
}

func startPostgres(t testing.TB) *postgres {
	dir, err := os.MkdirTemp("/tmp", "metaq-postgres-") // its user may be unable to enter the test's folder
	require.NoError(t, err)
	p := &postgres{t: t, address: newNode(t).address, dir: dir, log: logFile(t)}
	t.Cleanup(func() {
		if p.cmd != nil {
			p.cmd.Process.Signal(syscall.SIGQUIT) // frees its shared memory
			p.cmd.Wait()
		}
		os.RemoveAll(dir)
	})
	require.NoError(t, p.command("initdb", "--pgdata=data", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync").Run())
	p.start()
	return p
}

func (p *postgres) command(program string, args ...string) *exec.Cmd {
	const nobody = 65534
	cmd := command(context.WithoutCancel(p.t.Context()), program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.dir, p.log, p.log
	if os.Geteuid() == 0 { // PostgreSQL refuses root
		require.NoError(p.t, os.Chown(p.dir, nobody, nobody))
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

func (p *postgres) start() {
	host, port, _ := net.SplitHostPort(p.address)
	p.cmd = p.command("postgres", "-D", "data", "-h", host, "-p", port, "-k", "", "-c", "max_prepared_transactions=64",
		"-c", "dynamic_shared_memory_type=mmap")
	require.NoError(p.t, p.cmd.Start())
	eventually(p.t, func() error { return p.use(func(c *pgx.Conn) error { return c.Ping(p.t.Context()) }) })
}

// kill ends the server and its backends, each of which is a process group of its own.
func (p *postgres) kill() {
	pid := p.cmd.Process.Pid
	require.NoError(p.t, p.cmd.Process.Signal(syscall.SIGSTOP)) // so that it starts no more
	eventually(p.t, func() error { return errorUnlessState(pid, "T") })
	all, err := filepath.Glob("/proc/[0-9]*")
	require.NoError(p.t, err)
	for _, dir := range all {
		child, _ := strconv.Atoi(filepath.Base(dir))
		if _, parent := processState(child); parent == pid {
			require.NoError(p.t, syscall.Kill(child, syscall.SIGKILL))
			eventually(p.t, func() error { return errorUnlessState(child, "Z") })
		}
	}
	require.NoError(p.t, p.cmd.Process.Kill())
	p.cmd.Wait()
	p.cmd = nil
}

func processState(pid int) (state string, parent int) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // it may have ended
	fmt.Sscan(string(stat[strings.LastIndexByte(string(stat), ')')+1:]), &state, &parent)
	return state, parent
}

func errorUnlessState(pid int, want string) error {
	if state, _ := processState(pid); state != want {
		return fmt.Errorf("process %d has the state %q, not %q", pid, state, want)
	}
	return nil
}

func (p *postgres) jdbc() string {
	return "jdbc:postgresql://" + p.address + "/postgres?user=postgres&sslmode=disable"
}

func (p *postgres) use(f func(*pgx.Conn) error) error {
	c, err := pgx.Connect(p.t.Context(), "postgres://postgres@"+p.address+"/postgres?sslmode=disable")
	if err != nil {
		return err
	}
	defer c.Close(p.t.Context())
	return f(c)
}

func (p *postgres) exec(sql string) {
	p.t.Helper()
	require.NoError(p.t, p.use(func(c *pgx.Conn) error {
		_, err := c.Exec(p.t.Context(), sql)
		return err
	}))
}

// numbers returns the only column of a query.
func (p *postgres) numbers(sql string) (column []int) {
	p.t.Helper()
	require.NoError(p.t, p.use(func(c *pgx.Conn) (err error) {
		rows, _ := c.Query(p.t.Context(), sql) // CollectRows returns its error
		column, err = pgx.CollectRows(rows, pgx.RowTo[int])
		return err
	}))
	return column
}

func (p *postgres) count(from string) int {
	p.t.Helper()
	return p.numbers("SELECT count(*) FROM " + from)[0]
}

const openingBalance = 1000

func (p *postgres) openAccounts(accounts int) {
	p.exec(fmt.Sprintf(`CREATE TABLE transfers (id int NOT NULL); CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL);
		INSERT INTO accounts SELECT id, %d FROM generate_series(0, %d) id; ANALYZE accounts`, openingBalance, accounts-1))
}

// startXADriver starts a class of test/xa/driver, whose comment lists its commands.
func startXADriver(t testing.TB, g group, options []string, class string, args ...string) *jvm {
	target := inCheckout(t, "test/xa/driver/target")
	libraries, err := os.ReadFile(filepath.Join(target, "classpath"))
	require.NoError(t, err)
	j := newJVM(t, g, slices.Concat(options, []string{"-cp", target + "/classes:" + string(libraries), "metaq.xa." + class}, args)...)
	j.restart()
	return j
}

// createBank makes the group "bank" and topics for it.
func (c *apiClient) createBank(n *node, retries int, topics ...string) {
	for _, name := range topics {
		c.await(n, http.MethodPost, "/topics", object{"name": name, "queues": 2}, nil)
	}
	c.await(n, http.MethodPost, "/groups", object{"name": "bank", "retry_max": retries}, nil)
}

type xaBranch struct{ Shard, XID, State string }

func (c *apiClient) branches(n *node) []xaBranch {
	n.t.Helper()
	var list page[xaBranch]
	eventually(n.t, func() error {
		list = page[xaBranch]{}
		err := c.call(n.t.Context(), n, http.MethodGet, "/branches", nil, &list)
		if err == nil && len(list.Missing) > 0 {
			err = fmt.Errorf("the list of branches lacks %v", list.Missing)
		}
		return err
	})
	return list.Items
}

func (c *apiClient) decideBranch(n *node, b xaBranch, decision string) {
	n.t.Helper()
	require.NoError(n.t, c.call(n.t.Context(), n, http.MethodPost, "/branches/"+b.Shard+"/"+b.XID+"/"+decision, nil, nil))
}

func (c *apiClient) mustSend(n *node, topic, query, body string) {
	n.t.Helper()
	_, err := c.send(n.t.Context(), n, topic, query, body)
	require.NoError(n.t, err)
}

func (n *node) sortedBodies(topic string) []string {
	n.t.Helper()
	bodies := []string{}
	for _, body := range n.read(topic) {
		bodies = append(bodies, body)
	}
	slices.Sort(bodies)
	return bodies
}
