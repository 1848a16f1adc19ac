//go:build java

package cluster_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/internal/cluster/health"
)

var (
	javaClients = []string{"classic", "grpc"}
	jpaProfiles = []string{"jpa", "jpa-keys"}
)

// shop is three nodes, a database, and for each client an application and a relay. Both applications book all orders.
type shop struct {
	t            *testing.T
	g            group
	db           *database
	clients      []string // each names a quota and a consumer group
	apps, relays []*jvm
}

func newShop(t *testing.T, dialect sqldb.Dialect, clients []string) *shop {
	s := &shop{t: t, g: newGroup(t).form(len(shardNames), "--set=message-delay-levels=1s 1s 1s"), db: startDatabase(t, dialect), clients: clients}
	api := newAPIClient(t, "")
	api.await(s.g[0], http.MethodPost, "/topics", object{"name": "orders", "queues": 2, "attributes": object{"dedup": "unique-key", "dedup.window.time": "1h"}}, nil)
	s.db.exec("CREATE TABLE quotas (client VARCHAR(9) PRIMARY KEY, remaining INTEGER)", "CREATE TABLE customers (id INTEGER PRIMARY KEY, placed INTEGER)",
		"CREATE TABLE orders (body VARCHAR(60) PRIMARY KEY)", "CREATE TABLE effects (id VARCHAR(36), client VARCHAR(9), body VARCHAR(60))")
	for customer := range 200 {
		s.db.exec(fmt.Sprintf("INSERT INTO customers VALUES (%d, 0)", customer))
	}
	for _, client := range s.clients {
		api.await(s.g[0], http.MethodPost, "/groups", object{"name": client, "retry_max": 1000}, nil)
		s.db.exec("INSERT INTO quotas VALUES ('" + client + "', 0)")
	}
	return s
}

// startShop starts metaq.test.Shop, which uses plain JDBC.
func startShop(t *testing.T, dialect sqldb.Dialect, role string) *shop {
	s := newShop(t, dialect, javaClients)
	for _, client := range s.clients {
		s.apps = append(s.apps, startJava(t, s.g, quickJVM, "Shop", role, client, s.db.jdbc))
		if role == "shop" {
			s.relays = append(s.relays, startJava(t, s.g, quickJVM, "Shop", "relay", client, s.db.jdbc))
		}
	}
	return s
}

// startJPAShop starts the applications of test/java/jpa. Each contains its relay.
func startJPAShop(t *testing.T, dialect sqldb.Dialect) *shop {
	s := newShop(t, dialect, jpaProfiles)
	application := func(profile string, options ...string) *jvm {
		return newJVM(t, s.g, slices.Concat(quickJVM, options, []string{
			"-Xlog:disable", "-cp", classPath(t, "jpa", "shop.jar"), "metaq.test.jpa.Shop", "--spring.profiles.active=" + profile, "--spring.datasource.url=" + s.db.jdbc,
		})...)
	}
	// An archive of the loaded classes shortens each later start.
	archive := filepath.Join(t.TempDir(), "shop.jsa")
	training := application(s.clients[0], "-XX:ArchiveClassesAtExit="+archive, "-Dspring.context.exit=onRefresh")
	training.start()
	require.NoError(t, training.cmd.Wait())
	for _, profile := range s.clients {
		app, began := application(profile, "-XX:SharedArchiveFile="+archive), time.Now()
		app.restart()
		t.Logf("%s started in %v", profile, time.Since(began).Round(100*time.Millisecond))
		s.apps = append(s.apps, app)
	}
	s.relays = []*jvm{s.apps[1], s.apps[0]} // so that the kills alternate
	return s
}

// order has both applications place orders, and returns while they are at it.
func (s *shop) order(n int) {
	before := s.db.number("SELECT COUNT(*) FROM orders")
	s.db.exec(fmt.Sprintf("UPDATE quotas SET remaining = remaining + %d", n/len(s.clients)))
	s.await("SELECT COUNT(*) FROM orders", before+n/2)
}

// await waits for a number to reach a value, for as long as it grows.
func (s *shop) await(query string, want int) {
	s.t.Helper()
	for got := s.db.number(query); got < want; {
		last := got
		eventually(s.t, func() error {
			if got = s.db.number(query); got <= last {
				return fmt.Errorf("%s stays at %d of %d", query, got, want)
			}
			return nil
		})
	}
}

func restartJVM(j *jvm) {
	j.kill()
	j.restart()
}

func (s *shop) kill(round int) {
	switch which := round / 4; round % 4 {
	case 0:
		restartJVM(s.apps[which%len(s.apps)])
	case 1:
		restartJVM(s.relays[which%len(s.relays)])
	case 2:
		s.db.kill()
		s.db.start()
	case 3:
		shards := s.g[0].awaitLeaders()
		leader := s.g.at(shards[slices.IndexFunc(shards, func(st health.ShardStatus) bool { return st.Name == shardNames[which%len(shardNames)] })].Leader)
		leader.kill()
		s.g.without(leader)[0].awaitLeaders()
		leader.start(s.g.join(), "--set=message-delay-levels=1s 1s 1s")
		s.g.awaitWhole()
	}
}

func TestJavaOrdersHaveOneEffectThroughKills(t *testing.T) {
	playKills(t, func(t *testing.T, dialect sqldb.Dialect) *shop { return startShop(t, dialect, "shop") })
}

func TestJavaOrdersWithJPAHaveOneEffectThroughKills(t *testing.T) {
	playKills(t, startJPAShop)
}

func playKills(t *testing.T, start func(*testing.T, sqldb.Dialect) *shop) {
	orders, kills := 2000, 10
	if os.Getenv("METAQ_JAVA_FORM") == "long" {
		orders, kills = 20_000, 50
	}
	for _, dialect := range javaDialects {
		t.Run(dialect.String(), func(t *testing.T) {
			s, began := start(t, dialect), time.Now()
			for round := range kills {
				s.order(orders / kills)
				s.kill(round)
			}
			s.await("SELECT COUNT(*) FROM orders", orders)
			s.await("SELECT -COUNT(*) FROM metaq_outbox", 0)
			s.await("SELECT COUNT(*) FROM effects", len(s.clients)*orders)
			for _, client := range s.clients {
				s.g[0].awaitNoLag(client) // so that every duplicate has had its chance
			}
			committed := slices.Sorted(slices.Values(s.db.column("SELECT body FROM orders")))
			require.Len(t, committed, orders)
			for _, client := range s.clients {
				effects := slices.Sorted(slices.Values(s.db.column("SELECT body FROM effects WHERE client = '" + client + "'")))
				require.True(t, slices.Equal(committed, effects), "%s has %d effects of %d orders, or other ones", client, len(effects), orders)
			}
			s.requireStoredOnceInOrder(committed)
			t.Logf("%d orders and %d kills in %v", orders, kills, time.Since(began).Round(time.Second))
		})
	}
}

func (n *node) awaitNoLag(group string) {
	api := newAPIClient(n.t, "")
	eventually(n.t, func() error {
		var g struct{ Lag *int }
		if err := api.call(n.t.Context(), n, http.MethodGet, "/groups/"+group, nil, &g); err != nil || g.Lag == nil || *g.Lag > 0 {
			return cmp.Or(err, fmt.Errorf("group %s has a lag", group))
		}
		return nil
	})
}

func (s *shop) requireStoredOnceInOrder(committed []string) {
	stored := s.g[0].read("orders")
	require.True(s.t, slices.Equal(committed, slices.Sorted(maps.Values(stored))), "the topic has %d messages for %d orders, or other ones", len(stored), len(committed))
	placed, queues := map[int]int{}, map[int]queue{}
	for _, at := range slices.SortedFunc(maps.Keys(stored), func(a, b place) int { return cmp.Compare(a.offset, b.offset) }) {
		var customer, number int
		_, err := fmt.Sscan(stored[at], &customer, &number)
		require.NoError(s.t, err)
		if customer%2 == 0 { // the others have no order key
			placed[customer]++
			queues[customer] = cmp.Or(queues[customer], at.queue)
			require.Equal(s.t, []any{placed[customer], queues[customer]}, []any{number, at.queue}, "customer %d", customer)
		}
	}
}

// The same application without outbox and processing once shows that the kills above can do harm.
func TestJavaOrdersAreRepeatedOrLostWithoutTheLibraries(t *testing.T) {
	s := startShop(t, sqldb.Postgres, "plain")
	const repeats = "SELECT COUNT(*) FROM (SELECT 1 FROM effects GROUP BY client, body HAVING COUNT(*) > 1) AS repeated"
	rounds := 0
	for ; s.db.number(repeats) == 0 || rounds < 4; rounds++ {
		require.Less(t, rounds, 50, "no order has had two effects")
		s.order(400)
		s.kill([]int{0, 4, 2, 3}[rounds%4])
	}
	s.await("SELECT COUNT(*) FROM orders", 400*rounds)
	for _, client := range s.clients {
		s.g[0].awaitNoLag(client)
	}
	t.Logf("%d kills during %d orders: %d effects were repeated, and %d orders have none", rounds, 400*rounds, s.db.number(repeats),
		s.db.number("SELECT COUNT(*) FROM orders WHERE body NOT IN (SELECT body FROM effects)"))
}
