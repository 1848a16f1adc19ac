//go:build xa

package cluster_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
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

// startXADriver starts a class of test/xa/driver, whose comment lists its commands. METAQ_XA_CLIENT names another version of the client.
func startXADriver(t testing.TB, g group, options []string, class string, args ...string) *jvm {
	target := inCheckout(t, "test/xa/driver/target")
	libraries, err := os.ReadFile(filepath.Join(target, "classpath"+os.Getenv("METAQ_XA_CLIENT")))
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
