package outboxsql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

// slowConn is a borrowed connection on which the next look for messages takes some time. It is its own connector.
type slowConn struct {
	driver.Conn
	driver.ConnBeginTx
	next time.Duration
}

func (c *slowConn) Connect(context.Context) (driver.Conn, error) { return c, nil }
func (c *slowConn) Driver() driver.Driver                        { return nil }
func (c *slowConn) Close() error                                 { return nil }

func (c *slowConn) Prepare(query string) (driver.Stmt, error) {
	if strings.HasPrefix(query, "SELECT m.seq, m.slot FROM") {
		<-time.After(c.next)
		c.next = 0
	}
	return c.Conn.Prepare(query)
}

// What waits in front is left alone for a while if it is long. Meanwhile others leave, but for those that have to stay behind it.
func TestBlindPart(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, err := outboxsql.New(db, d)
		require.NoError(t, err)
		require.NoError(t, s.Migrate(t.Context()))
		conn, err := db.Conn(t.Context())
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, conn.Raw(func(raw any) error {
			synctest.Test(t, func(t *testing.T) {
				blindPart(t, &slowConn{Conn: raw.(driver.Conn), ConnBeginTx: raw.(driver.ConnBeginTx)}, d)
			})
			return nil
		}))
	})
}

func blindPart(t *testing.T, conn *slowConn, d sqldb.Dialect) {
	ctx := context.Background() // a driver would watch any other from outside the bubble
	db := sql.OpenDB(conn)
	defer db.Close()
	db.SetMaxOpenConns(1)
	s, err := outboxsql.New(db, d)
	require.NoError(t, err)
	add := func(key string) {
		t.Helper()
		require.NoError(t, s.Add(ctx, &client.Message{Topic: "t", OrderKey: key, Body: []byte(key)}))
	}
	take := func() (got string) {
		t.Helper()
		all, err := s.Take(ctx, "token", 100, time.Hour)
		require.NoError(t, err)
		for _, e := range all {
			got += string(e.Message.Body)
		}
		require.NoError(t, s.Settle(ctx, "token", nil))
		return got
	}
	for _, key := range []string{"a", "b", "a", "c", "a", "d"} {
		add(key)
	}

	// look has the store look at the table while the lanes a and b wait. Afterwards they do not.
	look := func(takes time.Duration, want string) (first int64) {
		t.Helper()
		all, err := s.Take(ctx, "token", 2, time.Hour)
		require.NoError(t, err)
		require.Len(t, all, 2)
		require.NoError(t, s.Settle(ctx, "token", []outbox.Outcome{{Seq: all[0].Seq, Wait: time.Hour}, {Seq: all[1].Seq, Wait: time.Hour}}))
		conn.next = takes
		require.Equal(t, want, take())
		_, err = d.Exec(ctx, db, "UPDATE metaq_outbox SET resume = 0")
		require.NoError(t, err)
		return all[0].Seq
	}
	look(10*time.Millisecond-1, "cd")
	require.Equal(t, "abacad", take(), "that was quick")

	look(time.Second, "cd")
	add("b")
	add("e")
	<-time.After(9*time.Second - 1)
	require.Equal(t, "cde", take(), "the others are behind what is not looked at")
	<-time.After(1)
	require.Equal(t, "abacadbe", take())

	_, err = s.Retry(ctx, look(time.Second, "cde"))
	require.NoError(t, err)
	require.Equal(t, "abacadbe", take(), "who wants a message sent does not wait")
}
