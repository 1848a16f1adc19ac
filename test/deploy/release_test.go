//go:build deploy

package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

const (
	set           = "orders-metaq"
	outsideDomain = "mq.example.com"
	restartPause  = 3 * time.Second
	// smallNodes are values for a test machine's disk.
	smallNodes = `settings={"segment-bytes":"16MiB","disk-stop-use":100,"disk-max-use":99}`
)

// release is an installed chart, with checks that run all the time.
type release struct {
	*kubelet
	background sync.WaitGroup
	ctx        context.Context
	end        func() // must be deferred: cleanups would remove the files and networks of running pods

	guarded atomic.Bool  // the cluster has formed
	stops   atomic.Int32 // of servers
}

func newRelease(t *testing.T, otherImages ...*image) *release {
	r := new(release)
	r.kubelet = startKubelet(t, r.checkStop, append(otherImages, loadImage(t))...)
	var cancel func()
	r.ctx, cancel = context.WithCancel(t.Context())
	r.background.Go(func() { r.run(r.ctx) })
	r.end = func() {
		cancel()
		r.background.Wait()
	}
	return r
}

// tryHelm returns the output with the error.
func (r *release) tryHelm(args ...string) error {
	if out, err := exec.Command("helm", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (r *release) tryUpgrade(values ...string) error {
	return r.tryHelm(append([]string{"upgrade", "orders", chart, "--reset-then-reuse-values"}, values...)...)
}

func (r *release) upgrade(values ...string) {
	r.t.Helper()
	require.NoError(r.t, r.tryUpgrade(values...), r.log(set+"-prepare"))
}

func (r *release) servers() []podObject {
	return list[podObject](r.controlPlane, inShop+"pods?labelSelector=app.kubernetes.io/name=metaq")
}

func (r *release) await(what string, condition func() bool) {
	r.t.Helper()
	for began := time.Now(); !condition(); pause(r.ctx, syncInterval) {
		if time.Since(began) > patience || r.t.Failed() {
			r.t.Fatalf("not reached: %s\n%s", what, output(r.t, "kubectl", "get", "pods,pvc,pdb,events", "-o", "wide"))
		}
	}
	r.t.Log(time.Now().Format(time.TimeOnly), what)
}

// awaitCluster waits until so many pods are current and ready, and are the members of a cluster that survives a failure.
func (r *release) awaitCluster(nodes int) (status health.Status) {
	r.t.Helper()
	r.await(fmt.Sprint(nodes, " current nodes"), func() bool {
		var set struct {
			Metadata struct{ Generation int }
			Status   struct {
				ObservedGeneration int
				UpdateRevision     string
			}
		}
		require.NoError(r.t, r.call(http.MethodGet, "/apis/apps/v1/namespaces/shop/statefulsets/orders-metaq", "", &set))
		pods, known := r.servers(), false
		pending := func(p podObject) bool {
			return !p.ready() || p.Metadata.Labels["controller-revision-hash"] != set.Status.UpdateRevision
		}
		if set.Status.ObservedGeneration < set.Metadata.Generation || len(pods) != nodes || slices.ContainsFunc(pods, pending) {
			return false
		}
		status, known = r.status("")
		return known && len(status.Nodes) == nodes && status.Survives >= 1 && status.CheckAllReady() == nil
	})
	return status
}

// dial resolves names with the cluster's DNS.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", gateway+":53")
	}}
	return (&net.Dialer{Resolver: resolver, Timeout: time.Second}).DialContext(ctx, network, address)
}

// status asks the first running node but one.
func (r *release) status(except string) (health.Status, bool) {
	secret := string(r.secret(set)["cluster-secret"])
	for i := range 3 {
		address := fmt.Sprintf("%s-%d.%[1]s-nodes%[3]s:10911", set, i, domain)
		if !r.runs(address) || strings.HasPrefix(address, except+".") {
			continue
		}
		ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
		status, err := operator.Client{Address: address, Secret: secret, Dial: dial}.Status(ctx)
		cancel()
		if err == nil {
			return status, true
		}
	}
	return health.Status{}, false
}

// checkMajorities counts the voters of each shard that pass a test.
func (r *release) checkMajorities(status health.Status, when string, counts func(health.NodeStatus) bool) {
	for _, shard := range status.Shards {
		voters := slices.DeleteFunc(slices.Clone(shard.Nodes), func(n health.NodeStatus) bool { return n.Role == health.RoleLearner })
		all := len(voters)
		if good := len(slices.DeleteFunc(voters, func(n health.NodeStatus) bool { return !counts(n) })); all > 0 && 2*good <= all {
			r.t.Errorf("%s: %s has %d of %d voters: %s", when, shard.Name, good, all, toJSON(shard))
		}
	}
}

// checkStop verifies that the other nodes are a majority in sync, and that none has become ready within the pause.
func (r *release) checkStop(p *pod) {
	if !r.guarded.Load() {
		return
	}
	name := p.Metadata.Name
	status, known := r.status(name)
	if r.ctx.Err() != nil {
		return // the test has ended during a rollout, and all pods are killed
	}
	expect(r.t, known, "no other node answers when %s stops", name)
	if !slices.ContainsFunc(status.Nodes, func(n health.NodeStatus) bool { return strings.HasPrefix(n.Address, name+".") }) {
		return // it was removed
	}
	r.stops.Add(1)
	r.checkMajorities(status, "when "+name+" stops", func(n health.NodeStatus) bool { return n.InSync() && !strings.HasPrefix(n.Address, name+".") })
	if last := r.lastReady.Load(); last != nil && last.pod != name {
		expect(r.t, time.Since(last.at) >= restartPause, "%s stops %v after %s has become ready", name, time.Since(last.at), last.pod)
	}
	if len(status.Shards) == 1 {
		expect(r.t, !strings.HasPrefix(status.Leader, name+"."), "%s stops while it leads the only shard", name)
	}
}

// startLoad sends numbers and watches the majorities. The function that it returns ends that, and verifies that each acknowledged number is delivered.
func (r *release) startLoad() (verify func()) {
	r.guarded.Store(true)
	r.await("the service's first endpoint", func() bool { // a new cluster is current before its pods are reported ready
		conn, err := dial(r.ctx, "tcp", set+domain+":9876")
		return err == nil && conn.Close() == nil
	})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.secret(set + "-tls")["ca.crt"])
	c, err := client.New(set+domain+":9876", client.WithDialer(dial), client.WithTLS(&tls.Config{RootCAs: roots, ServerName: set + domain}),
		client.WithCredentials("admin", string(r.secret(set)["admin-password"])), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = c.Close() })
	producer, err := c.Producer()
	require.NoError(r.t, err)
	// The first send fetches the route. A client without a route cannot fail over, so no pod may be killed before.
	_, err = producer.Send(r.ctx, &client.Message{Topic: "orders", Body: []byte("first")})
	require.NoError(r.t, err)
	ctx, cancel := context.WithCancel(r.ctx)
	acknowledged := []string{"first"}
	var failures []error
	var load sync.WaitGroup
	load.Go(func() {
		for i := 0; pause(ctx, 20*time.Millisecond); i++ {
			if _, err := producer.Send(r.ctx, &client.Message{Topic: "orders", Body: []byte(strconv.Itoa(i))}); err == nil {
				acknowledged = append(acknowledged, strconv.Itoa(i))
			} else {
				failures = append(failures, err)
			}
		}
	})
	load.Go(func() {
		for pause(ctx, syncInterval) {
			status, _ := r.status("")
			r.checkMajorities(status, "under load", func(n health.NodeStatus) bool { return r.runs(n.Address) })
		}
	})
	r.background.Go(load.Wait)
	return func() {
		cancel()
		load.Wait()
		r.t.Logf("%d sends acknowledged, %d failed, %d servers stopped", len(acknowledged), len(failures), r.stops.Load())
		require.NoError(r.t, errors.Join(failures...))
		var delivered sync.Map
		_, err := c.Consumer("audit", func(_ context.Context, d *client.Delivery) error {
			delivered.Store(string(d.Body), true)
			return nil
		}, client.Subscribe("orders", "*"), client.FromFirst())
		require.NoError(r.t, err)
		r.await("all acknowledged messages", func() bool {
			return !slices.ContainsFunc(acknowledged, func(body string) bool { _, ok := delivered.Load(body); return !ok })
		})
	}
}
