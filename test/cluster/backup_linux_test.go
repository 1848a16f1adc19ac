package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/usecases/backup"
)

// backupPlace is a folder or a bucket, with the environment that the commands need.
type backupPlace struct {
	t           testing.TB
	address     string
	environment []string
}

// runner is a test or a benchmark.
type runner[T any] interface {
	testing.TB
	Run(string, func(T)) bool
}

// withPlaces runs a test with a folder, and with a bucket of the server that METAQ_TEST_S3 names.
func withPlaces[T runner[T]](t T, test func(T, *backupPlace)) {
	t.Run("folder", func(t T) { test(t, &backupPlace{t: t, address: t.TempDir()}) })
	t.Run("S3", func(t T) {
		u, err := url.Parse(os.Getenv("METAQ_TEST_S3"))
		require.NoError(t, err)
		if u.Host == "" {
			t.Skip("missing: an S3 server, which scripts/with-databases starts")
		}
		secretKey, _ := u.User.Password()
		s3, err := minio.New(u.Host, &minio.Options{Creds: credentials.NewStaticV4(u.User.Username(), secretKey, "")})
		require.NoError(t, err)
		bucket := fmt.Sprint("backup-", time.Now().UnixNano())
		eventually(t, func() error { return s3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}) })
		test(t, &backupPlace{t, "http://" + u.Host + "/" + bucket + "/a/prefix",
			[]string{"AWS_ACCESS_KEY_ID=" + u.User.Username(), "AWS_SECRET_ACCESS_KEY=" + secretKey, "AWS_SESSION_TOKEN="}})
	})
}

func (p *backupPlace) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd, stderr := command(ctx, binary, append([]string{"backup"}, args...)...), new(strings.Builder)
	cmd.Env, cmd.Stderr = append(cmd.Env, p.environment...), stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, stderr)
	}
	return out, err
}

type madeBackup struct {
	Bytes  int64 `json:"bytes"`
	Copied int64 `json:"copied_bytes"`
}

func (p *backupPlace) create(g group, more ...string) (made madeBackup) {
	p.t.Helper()
	out, err := p.run(p.t.Context(), append([]string{"create", "--to", p.address, "--server", g.addresses(), "-o", "json"}, more...)...)
	require.NoError(p.t, err)
	require.NoError(p.t, json.Unmarshal(out, &made))
	return made
}

func (n *node) offsets(group, topic string) (offsets map[queue]int64) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		offsets = map[queue]int64{}
		list, err := a.Offsets(ctx, group, topic)
		for _, o := range list {
			offsets[queue{o.Broker, int(o.ID)}] = o.Committed
		}
		return err
	})
	return offsets
}

func TestABackupUnderLoadBringsADeletedTopicBack(t *testing.T) {
	t.Parallel()
	withPlaces(t, func(t *testing.T, p *backupPlace) {
		t.Parallel()
		settings := []string{"--set=segment-bytes=1MiB", "--set=max-message-bytes=64KiB"}
		g, c, ctx := newGroup(t).form(3, settings...), newAPIClient(t, ""), t.Context()
		call := func(n *node, line string, in, out any) {
			t.Helper()
			method, path, _ := strings.Cut(line, " ")
			eventually(t, func() error { return c.call(ctx, n, method, path, in, out) })
		}
		call(g[0], "POST /topics", object{"name": "filler"}, nil)
		call(g[0], "POST /topics", object{"name": "orders", "queues": 1}, nil)
		shards := []string{"broker-a", "broker-b", "broker-c"}
		for _, shard := range shards { // retention deletes the segments with the timers, so each shard needs a base
			call(g[0], "POST /topics/orders/messages?delay=24h&shard="+shard, "later", nil)
			for range 60 {
				call(g[0], "POST /topics/filler/messages?shard="+shard, strings.Repeat("x", 60<<10), nil)
			}
		}
		call(g[0], "PATCH /settings", object{"retention-bytes": "2MiB"}, nil)
		for _, n := range g {
			eventually(t, func() error {
				if strings.Count(n.said(), "old segments dropped") < len(shards) {
					return fmt.Errorf("%s still has the start of a log", n.address)
				}
				return nil
			})
		}
		call(g[0], "PATCH /settings", object{"retention-bytes": "0"}, nil)
		l := startLoad(g)
		l.addJava(g, false)
		first := p.create(g)

		var user struct{ Password, Secret string }
		for i := range 30 {
			call(g[i%3], "POST /topics/orders/messages?shard="+shards[i%3], strconv.Itoa(i), nil)
		}
		call(g[0], "POST /groups", object{"name": "billing"}, nil)
		call(g[0], "POST /groups/billing/reset", object{"topic": "orders", "to": "latest"}, nil)
		call(g[0], "POST /access/init", object{"name": "root"}, &user)
		call(g[0], "POST /access/session", object{"name": "root", "password": user.Password}, &user)
		c.token, p.environment = user.Secret, append(p.environment, "METAQ_TOKEN="+user.Secret)
		call(g[0], "POST /applications", object{"kind": "topic", "name": "applied", "purpose": "a drill", "rate": 1}, nil)
		orders, offsets, acked := g[0].read("orders"), g[0].offsets("billing", "orders"), l.acks()
		require.Equal(t, map[queue]int64{{"broker-a", 0}: 10, {"broker-b", 0}: 10, {"broker-c", 0}: 10}, offsets)
		before := time.Now()
		l.awaitProgress()
		late := l.acks()
		l.awaitProgress()
		call(g[0], "DELETE /topics/orders", nil, nil)

		g[0].kill() // the command finds another node, and waits for the elections
		second := p.create(g)
		t.Logf("the first backup copied %d bytes, the second %d of %d", first.Copied, second.Copied, second.Bytes)
		require.Equal(t, first.Bytes, first.Copied)
		require.Less(t, second.Copied, second.Bytes-first.Bytes+first.Bytes/10)
		l.end()
		g[1].kill()
		g[2].kill()
		_, err := p.run(ctx, "verify", "--from", p.address)
		require.NoError(t, err)

		back := newGroup(t)
		_, err = p.run(ctx, "restore", "--from", p.address, "--data", back[0].path("data"), "--at", before.Format(time.RFC3339Nano))
		require.NoError(t, err)
		back[0].start(settings...)
		back[0].requireExit(1, "--set join-nodes=1")
		check := func(n *node) {
			t.Helper()
			require.Equal(t, orders, n.read("orders"))
			require.Equal(t, offsets, n.offsets("billing", "orders"))
			stored := n.read(topic)
			for sender, acks := range acked {
				for _, a := range acks {
					require.Equal(t, l.promised[a.place], stored[a.place], sender)
				}
				require.NotContains(t, stored, late[sender][len(late[sender])-1].place, "it was sent after the time")
			}
			for path, want := range map[string]int{"/timers": 3, "/users": 1, "/applications": 1} {
				var list page[object]
				call(n, http.MethodGet+" "+path, nil, &list)
				require.Len(t, list.Items, want, path)
			}
		}
		back[0].start(append(settings, back[:1].join(), "--set=join-nodes=1")...)
		require.Len(t, back[:1].awaitBalance(), 3)
		check(back[0])

		for _, n := range back[1:] {
			n.start(append(settings, back.join())...)
		}
		back.awaitBalance()
		back[0].kill()
		back[1].awaitStatus("led by the new nodes", ledWithout(back[0]))
		check(back[1])
		p.create(back[1:])
	})
}

// TestAKilledBackupKeepsItsWork kills the command when a proxy has passed it a part of each shard's log, and holds the rest back.
func TestAKilledBackupKeepsItsWork(t *testing.T) {
	t.Parallel()
	const keptPerShard, messageBytes = 32 << 20, 1 << 20
	const passed = keptPerShard + backup.LogBytes // the list of what is copied may lack the last part
	g, c := newGroup(t).form(3), newAPIClient(t, "")
	c.await(g[0], http.MethodPost, "/topics", object{"name": topic}, nil)
	shards := g.awaitBalance()
	for _, s := range shards {
		for range (passed + 2*backup.LogBytes) / messageBytes {
			eventually(t, func() error {
				_, err := c.send(t.Context(), g.at(s.Leader), topic, "shard="+s.Name, strings.Repeat("x", messageBytes))
				return err
			})
		}
	}
	var user struct{ Password, Secret string } // a caller behind a proxy has to sign in
	c.await(g[0], http.MethodPost, "/access/init", object{"name": "root"}, &user)
	c.await(g[0], http.MethodPost, "/access/session", object{"name": "root", "password": user.Password}, &user)
	withPlaces(t, func(t *testing.T, p *backupPlace) {
		p.environment = append(p.environment, "METAQ_TOKEN="+user.Secret)
		ctx, kill := context.WithTimeout(t.Context(), limit)
		defer kill()
		proxy := httptest.NewServer(holdLogs(g[0], len(shards), passed, kill))
		defer proxy.Close()
		_, err := p.run(ctx, "create", "--to", p.address, "--server", proxy.Listener.Addr().String(), "--rate=0", "--timeout", limit.String())
		require.ErrorIs(t, ctx.Err(), context.Canceled, "the command has not asked for the rest of each log: %v", err)

		rest := p.create(g, "--rate=0")
		t.Logf("%d of %d bytes were kept", rest.Bytes-rest.Copied, rest.Bytes)
		require.GreaterOrEqual(t, rest.Bytes-rest.Copied, int64(len(shards)*keptPerShard), "the backup goes on where it was killed")
		_, err = p.run(t.Context(), "verify", "--from", p.address)
		require.NoError(t, err)
	})
}

// holdLogs passes requests on to a node, until a backup has read so many bytes of a shard's log. It calls allHeld when a request waits for each shard.
func holdLogs(n *node, shards int, bytes int64, allHeld func()) http.Handler {
	var mu sync.Mutex
	read, held := map[string]int64{}, map[string]bool{} // by path
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.address})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/log") {
			proxy.ServeHTTP(w, r)
			return
		}
		mu.Lock()
		hold := read[r.URL.Path] >= bytes
		if hold {
			held[r.URL.Path] = true
		}
		if len(held) == shards {
			allHeld()
		}
		mu.Unlock()
		if hold {
			io.Copy(io.Discard, r.Body) // only then does the server notice a closed connection
			<-r.Context().Done()
			return
		}
		answer := httptest.NewRecorder()
		proxy.ServeHTTP(answer, r)
		mu.Lock()
		read[r.URL.Path] += int64(answer.Body.Len())
		mu.Unlock()
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		answer.Body.WriteTo(w)
	})
}

func ledWithout(n *node) func(health.Status) bool {
	return func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool { return s.Leader == "" || s.Leader == n.address })
	}
}
