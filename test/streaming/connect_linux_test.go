//go:build streaming

package streaming

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

const connectMain = "org.apache.kafka.connect.cli.ConnectDistributed"

func TestConnectGivesDebeziumsChangesToAPushConsumerInOrder(t *testing.T) {
	t.Run("stopped", func(t *testing.T) { runConnect(t, "disabled", "requested", syscall.SIGTERM) })
	t.Run("exactly-once", func(t *testing.T) { runConnect(t, "enabled", "required", syscall.SIGKILL) })
}

// runConnect takes the worker's and the connector's setting for transactions, and the signal that ends the first worker.
func runConnect(t *testing.T, ofWorker, ofConnector string, signal syscall.Signal) {
	r := newRig(t, "shop.public.orders") // the topic of customers is created by its first record
	addresses, err := localcluster.FreeAddresses(2)
	require.NoError(t, err)
	db := &shop{t: t, conn: r.startPostgres(addresses[0]), want: map[string][]string{}}
	db.create()
	db.insert(0, 10, "r") // Debezium finds these in its snapshot

	// A single node of Kafka needs the replication factors too.
	settings, connector := filepath.Join(r.dir, "worker.properties"), "http://"+addresses[1]+"/connectors/shop"
	require.NoError(t, os.WriteFile(settings, fmt.Appendf(nil, `bootstrap.servers=%s
listeners=http://%s
group.id=connect
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
plugin.discovery=service_load
exactly.once.source.support=%s
`, r.broker, addresses[1], ofWorker), 0o600))
	worker := r.java("connect", connectMain, settings)
	host, port, _ := net.SplitHostPort(addresses[0])
	r.eventually(func() error {
		_, err := r.request(http.MethodPut, connector+"/config", fmt.Sprintf(`{"connector.class": "io.debezium.connector.postgresql.PostgresConnector",
			"plugin.name": "pgoutput", "topic.prefix": "shop", "database.hostname": %q, "database.port": %q, "database.user": "postgres",
			"database.dbname": "postgres", "exactly.once.support": %q}`, host, port, ofConnector))
		return err
	})
	// The consumer would look for a missing topic only every 30 s.
	r.eventually(func() error {
		topics, err := r.admin.ListTopics(r.context())
		require.NoError(t, err)
		return errorUnless(topics.Has("shop.public.customers"), "the topic of customers is missing")
	})
	consumer := r.java("push", "metaq.streaming.OrderlyConsumer", "shop|public|orders", "shop|public|customers")
	r.awaitChanges(consumer, db)
	db.insert(10, 20, "c")
	db.update(0, 20, 1, 5)
	db.delete(0, 5)
	r.awaitChanges(consumer, db)

	// Without its offsets the worker would take another snapshot, and without its configuration it would do nothing.
	r.end(worker, signal)
	db.update(5, 20, 6, 10)
	db.insert(0, 5, "c")
	r.java("connect", connectMain, settings)
	r.awaitChanges(consumer, db)
	db.update(0, 20, 11, 15)
	db.delete(0, 20)
	r.awaitChanges(consumer, db)
	status, err := r.request(http.MethodGet, connector+"/status", "")
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(status, `"state":"RUNNING"`), "the connector and its task: %s", status)
	t.Log(db.changes, "changes of", len(db.want), "rows")
}

func (r *rig) request(method, url, body string) (string, error) {
	request, err := http.NewRequestWithContext(r.context(), method, url, strings.NewReader(body))
	require.NoError(r.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := new(http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(r.t, err)
	return string(text), errorUnless(response.StatusCode < 300, "%s: %s", response.Status, text)
}

// awaitChanges checks that the consumer gets each change so far once, and those of a row in order.
func (r *rig) awaitChanges(consumer *localcluster.Process, db *shop) {
	r.t.Helper()
	var lines []string
	r.eventually(func() error {
		lines = printed(consumer, "message: ")
		return errorUnless(len(lines) >= db.changes, "the consumer has %d of %d changes", len(lines), db.changes)
	})
	got := map[string][]string{}
	for _, line := range lines {
		fields := strings.Split(line, "\t")
		require.Len(r.t, fields, 3)
		var key struct{ Payload struct{ ID int } }
		require.NoError(r.t, json.Unmarshal([]byte(fields[1]), &key), line)
		change := "tombstone"
		if fields[2] != "" {
			var value struct {
				Payload struct {
					Op    string
					After struct{ Version int }
				}
			}
			require.NoError(r.t, json.Unmarshal([]byte(fields[2]), &value), line)
			change = fmt.Sprint(value.Payload.Op, value.Payload.After.Version)
		}
		row := fmt.Sprint(fields[0], " ", key.Payload.ID)
		got[row] = append(got[row], change)
	}
	require.Equal(r.t, db.want, got)
}

var tables = []string{"orders", "customers"}

// shop changes the rows with from <= id < to in each table, and notes what the consumer must get.
type shop struct {
	t       *testing.T
	conn    *pgx.Conn
	want    map[string][]string // by topic and id: Debezium's operation and the new version
	changes int
}

func (s *shop) create() {
	for _, table := range tables {
		_, err := s.conn.Exec(s.t.Context(), "CREATE TABLE "+table+" (id int PRIMARY KEY, version int NOT NULL)")
		require.NoError(s.t, err)
	}
}

func (s *shop) insert(from, to int, operation string) {
	s.change("INSERT INTO %s SELECT generate_series($1::int, $2::int - 1), 0", from, to, operation+"0")
}

func (s *shop) update(from, to, firstVersion, lastVersion int) {
	for version := firstVersion; version <= lastVersion; version++ {
		s.change(fmt.Sprintf("UPDATE %%s SET version = %d WHERE id >= $1 AND id < $2", version), from, to, fmt.Sprint("u", version))
	}
}

func (s *shop) delete(from, to int) {
	s.change("DELETE FROM %s WHERE id >= $1 AND id < $2", from, to, "d0", "tombstone")
}

func (s *shop) change(statement string, from, to int, events ...string) {
	for _, table := range tables {
		result, err := s.conn.Exec(s.t.Context(), fmt.Sprintf(statement, table), from, to)
		require.NoError(s.t, err)
		require.EqualValues(s.t, to-from, result.RowsAffected())
		for id := from; id < to; id++ {
			row := fmt.Sprint("shop|public|", table, " ", id)
			s.want[row] = append(s.want[row], events...)
			s.changes += len(events)
		}
	}
}

// startPostgres starts a server with logical decoding, which that of scripts/with-databases lacks.
func (r *rig) startPostgres(address string) (conn *pgx.Conn) {
	dir, err := os.MkdirTemp("/tmp", "metaq-postgres-") // its user may be unable to enter the test's folder
	require.NoError(r.t, err)
	r.t.Cleanup(func() { os.RemoveAll(dir) })
	command := func(program string, args ...string) *exec.Cmd {
		cmd := localcluster.Command(context.WithoutCancel(r.t.Context()), program, args...)
		cmd.Dir = dir
		if os.Geteuid() == 0 { // PostgreSQL refuses root
			const nobody = 65534
			require.NoError(r.t, os.Chown(dir, nobody, nobody))
			cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		}
		return cmd
	}
	output, err := command("initdb", "--pgdata=data", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync").CombinedOutput()
	require.NoError(r.t, err, "%s", output)
	host, port, _ := net.SplitHostPort(address)
	server := r.start("postgres", command("postgres", "-D", "data", "-h", host, "-p", port, "-k", "", "-c", "wal_level=logical", "-c", "fsync=off"))
	r.t.Cleanup(func() {
		server.Signal(syscall.SIGQUIT) // ends its backends and frees its shared memory
		server.Wait(context.Background())
	})
	r.eventually(func() error {
		conn, err = pgx.Connect(r.context(), "postgres://postgres@"+address+"/postgres?sslmode=disable")
		return err
	})
	r.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}
