//go:build java

package cluster_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/bodies"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/dedup/dedupredis"
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/message"
)

func TestJavaAndGoShareOutboxAndBodies(t *testing.T) {
	g := newGroup(t).form(len(shardNames))
	for i, kind := range javaClients {
		t.Run(kind, func(t *testing.T) {
			db, folder := startDatabase(t, javaDialects[i]), t.TempDir()
			events, large := "events-"+kind, "large-"+kind
			for _, name := range []string{events, large} {
				newAPIClient(t, "").await(g[0], http.MethodPost, "/topics", object{"name": name, "queues": 2}, nil)
			}
			java := startJava(t, g, append(slices.Clone(quickJVM), "-Xmx1g"), "Peer", kind, db.jdbc, folder)
			store, err := bodies.Dir(folder)
			require.NoError(t, err)
			c, err := client.New(g.addresses(), client.WithBodyStore(store), client.WithTimeout(limit))
			require.NoError(t, err)
			defer c.Close()
			producer, err := c.Producer(client.LargeBodies(1<<20), client.SendLimit(limit))
			require.NoError(t, err)
			puller, err := c.Puller("go-"+kind, client.Subscribe(events, ""), client.FromFirst())
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), 3*limit)
			defer cancel()
			next := func() *client.Delivery {
				got, err := puller.Poll(ctx, 1)
				require.NoError(t, err)
				return got[0]
			}

			table, err := outboxsql.New(db.DB, db.dialect)
			require.NoError(t, err)
			require.NoError(t, table.Migrate(ctx), "Go adopts the tables of Java")
			java.do("put " + events + " 3")
			box, err := outbox.New(producer, table)
			require.NoError(t, err)
			running, stop := context.WithCancel(ctx)
			stopped := make(chan error, 1)
			go func() { stopped <- box.Run(running) }()
			first := next()
			stop()
			require.NoError(t, <-stopped)
			require.Equal(t, []any{"java-3", "paid", []string{"订单"}, "customer", "<eu>", []byte{0, 0, 0}},
				[]any{first.ID(), first.Tag(), first.Keys(), first.OrderKey(), first.Property("region"), first.Body})

			require.NoError(t, table.Add(ctx, &client.Message{ID: "go-1", Topic: events, OrderKey: "customer", Tag: "paid", Body: []byte("from Go")}))
			java.do("put "+events+" 5000000", "relay")
			second, third := next(), next()
			require.Equal(t, []any{"go-1", "paid", "from Go", first.Queue}, []any{second.ID(), second.Tag(), string(second.Body), second.Queue})
			require.True(t, slices.Equal(make([]byte, 5_000_000), third.Body), "the large body of Java has %d bytes", len(third.Body))

			body := make([]byte, 100<<20)
			rand.NewChaCha8([32]byte{}).Read(body[:len(body)/2]) // the rest makes it worth compressing
			_, err = producer.Send(ctx, &client.Message{Topic: large, Body: body})
			require.NoError(t, err)
			java.expect("receive "+large, fmt.Sprintf("%x", sha256.Sum256(body)))
		})
	}
}

// recorder records a message in Go under a name, and tells whether it was new.
type recorder func(name string, m *client.Delivery) (first bool, err error)

func keyOrID(m *client.Delivery) string { return cmp.Or(strings.Join(m.Keys(), " "), m.ID()) }

func inHandler(ctx context.Context, store dedup.Store) recorder {
	return func(name string, m *client.Delivery) (first bool, err error) {
		once, err := dedup.New(name, store, dedup.By(keyOrID))
		if err == nil {
			err = once.Handler(func(context.Context, *client.Delivery) error { first = true; return nil })(ctx, m)
		}
		return first, err
	}
}

func TestJavaAndGoShareRecordsOfProcessedMessages(t *testing.T) {
	n := newNode(t)
	n.start()
	n.awaitReady()
	options, err := redis.ParseURL(os.Getenv("METAQ_TEST_REDIS"))
	require.NoError(t, err, "use test/java/run")
	r := redis.NewClient(options)
	defer r.Close()
	keys, err := dedupredis.New(r, dedupredis.Keep(time.Hour))
	require.NoError(t, err)
	for i, kind := range javaClients {
		t.Run(kind, func(t *testing.T) {
			ctx, db := t.Context(), startDatabase(t, javaDialects[i])
			table, err := dedupsql.New(db.DB, db.dialect)
			require.NoError(t, err)
			require.NoError(t, table.Migrate(ctx))
			java := startJava(t, group{n}, quickJVM, "Peer", kind, db.jdbc, t.TempDir())
			shareRecords(t, n, java, os.Getenv("METAQ_TEST_REDIS"), inHandler(ctx, keys))
			shareRecords(t, n, java, "sql", inHandler(ctx, table))
			shareRecords(t, n, java, "sql", func(name string, m *client.Delivery) (first bool, err error) {
				err = db.dialect.Within(ctx, db.DB, func(tx *sql.Tx) (err error) {
					first, err = table.OnceFor(ctx, tx, name, m, keyOrID(m))
					return err
				})
				return first, err
			})
		})
	}
}

// shareRecords has Java consume one topic. Go records the same messages before and after it, in that topic and in others.
func shareRecords(t *testing.T, n *node, java *jvm, store string, record recorder) {
	name := "g" + message.NewUniqueKey()
	orders, samples := "orders-"+name, "samples-"+name
	for _, topic := range []string{orders, samples} {
		newAPIClient(t, "").await(n, http.MethodPost, "/topics", object{"name": topic, "queues": 1}, nil)
	}
	c, err := client.New(n.address, client.WithTimeout(limit))
	require.NoError(t, err)
	defer c.Close()
	producer, err := c.Producer(client.SendLimit(limit))
	require.NoError(t, err)
	puller, err := c.Puller("go-"+name, client.Subscribe(samples, ""), client.FromFirst())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*limit)
	defer cancel()
	java.do("once " + name + " " + orders + " " + store)

	results := map[bool]int{}
	for _, row := range []struct {
		id, key              string
		before               []string // the topics in which Go has recorded the message; "" writes the record of an earlier version
		inJava, inThirdTopic bool     // whether the message is new there
	}{
		{key: "java-first", inJava: true, inThirdTopic: true},
		{key: "same-topic", before: []string{orders}, inThirdTopic: true},
		{key: "other-topic", before: []string{"refunds"}, inJava: true, inThirdTopic: true},
		{key: "old", before: []string{""}},
		{key: strings.Repeat("订", 70), inJava: true, inThirdTopic: true}, // only the scoped record is hashed
		{key: message.NewUniqueKey(), inJava: true, inThirdTopic: true},
		{id: "chosen", before: []string{"refunds"}, inJava: true, inThirdTopic: true},
		{id: message.NewUniqueKey(), inJava: true},
		{id: message.NewUniqueKey(), before: []string{"refunds"}},
	} {
		send := func(topic string) {
			_, err := producer.Send(ctx, &client.Message{Topic: topic, ID: row.id, Keys: strings.Fields(row.key), Body: []byte("x")})
			require.NoError(t, err)
		}
		send(samples)
		sample, err := puller.Poll(ctx, 1)
		require.NoError(t, err)
		inGo := func(topic string, want bool) {
			m := *sample[0]
			m.Topic = topic
			first, err := record(name, &m)
			require.NoError(t, err)
			require.Equal(t, want, first, "%+v in topic %s with %s", row, topic, store)
		}
		for _, topic := range row.before {
			inGo(topic, true)
		}
		counts := java.ask("counts")
		send(orders)
		eventually(t, func() error {
			if java.ask("counts") == counts {
				return fmt.Errorf("the Java consumer has not received %+v", row)
			}
			return nil
		})
		results[row.inJava]++
		require.Equal(t, fmt.Sprint(results[true], results[false]), java.ask("counts"), "%+v with %s", row, store)
		inGo(orders, false)
		inGo("returns", row.inThirdTopic)
	}
}

// BenchmarkJavaRelay prints messages a second, with bodies of 1 KiB on one node.
func BenchmarkJavaRelay(b *testing.B) {
	for _, dialect := range javaDialects {
		g := group{newNode(b)}
		g[0].start()
		g[0].awaitReady()
		newAPIClient(b, "").await(g[0], http.MethodPost, "/topics", object{"name": "orders", "queues": 8, "attributes": object{"dedup": "unique-key"}}, nil)
		db := startDatabase(b, dialect)
		java := startJava(b, g, []string{"-Xmx1g", "-XX:+UseSerialGC"}, "Rates", db.jdbc)
		for round := range 4 { // the first one warms up
			var plain, relay, alone float64
			_, err := fmt.Sscan(java.ask(40_000), &plain, &relay, &alone)
			require.NoError(b, err)
			b.Logf("%v, round %d: producer %.0f, relay %.0f (%.2f), the database alone %.0f (%.2f)", dialect, round, plain, relay, relay/plain, alone, alone/plain)
		}
		java.kill()
		g[0].kill()
	}
}
