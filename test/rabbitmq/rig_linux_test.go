//go:build rabbitmq

package rabbitmq

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// patience bounds each wait. Celery's pauses between attempts to connect grow up to 32 s.
const patience = 2 * time.Minute

// rig is three nodes behind balancers, and the applications.
type rig struct {
	t            *testing.T
	dir          string
	nodes        localcluster.Cluster
	down         *localcluster.Node
	amqp, stomp  *balancer
	web          string // the address of the Spring application
	applications []*localcluster.Process
}

// newRig starts the nodes. Logs and data stay in target/run until the next run.
func newRig(t *testing.T) *rig {
	require.NotEmpty(t, os.Getenv("METAQ_BIN"), "test/rabbitmq/run starts this test")
	r := &rig{t: t}
	r.dir = r.path("target/run")
	require.NoError(t, os.RemoveAll(r.dir))
	t.Log("the logs are in", r.dir)
	free, err := localcluster.FreeAddresses(3)
	require.NoError(t, err)
	r.web = free[0]
	// The ports stay over restarts, and each node has an IP address of its own.
	flags := []string{"--set=amqp-port=" + port(free[1]), "--set=stomp-port=" + port(free[2])}
	r.nodes, err = localcluster.New(3, localcluster.Node{Program: []string{os.Getenv("METAQ_BIN")}, Dir: r.dir, Args: flags})
	require.NoError(t, err)
	require.NoError(t, r.nodes.Start(r.context()))
	t.Cleanup(r.nodes.Kill)
	r.amqp, r.stomp = r.balance("amqp"), r.balance("stomp")
	r.awaitHealth()
	return r
}

func port(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

func (r *rig) path(relative string) string {
	path, err := filepath.Abs(relative)
	require.NoError(r.t, err)
	return path
}

func (r *rig) balance(listener string) *balancer {
	var addresses []string
	for _, n := range r.nodes {
		addresses = append(addresses, n.Ready.Addresses[listener])
	}
	return newBalancer(r.t, addresses)
}

func (r *rig) context() context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	r.t.Cleanup(cancel)
	return ctx
}

// start starts an application, which must run until the test ends.
func (r *rig) start(name, program string, args ...string) *localcluster.Process {
	cmd := localcluster.Command(context.Background(), program, args...)
	cmd.Dir = r.dir
	cmd.Env = append(cmd.Env, "AMQP_ADDRESS="+r.amqp.address, "STOMP_ADDRESS="+r.stomp.address, "WEB_ADDRESS="+r.web,
		"TMPDIR="+r.dir, "PYTHONPATH="+r.path("python"), "PYTHONPYCACHEPREFIX="+r.path("target/pycache"))
	p, err := localcluster.StartProcess(cmd, filepath.Join(r.dir, name+".log"))
	require.NoError(r.t, err)
	r.t.Cleanup(p.Kill)
	r.applications = append(r.applications, p)
	return p
}

// eventually polls until check returns nil. It fails at once when an application or a node has ended by itself.
func (r *rig) eventually(check func() error) {
	r.t.Helper()
	deadline, tick := time.After(patience), time.Tick(500*time.Millisecond)
	for err := check(); err != nil; err = check() {
		for _, p := range r.applications {
			require.NoError(r.t, p.CheckRunning())
		}
		for _, n := range r.nodes {
			if n != r.down {
				require.NoError(r.t, n.CheckRunning())
			}
		}
		select {
		case <-deadline:
			require.NoError(r.t, err)
		case <-tick:
		}
	}
}

// awaitHealth waits until each node has a shard, and each shard has a leader and three copies in sync.
func (r *rig) awaitHealth() (status health.Status) {
	api := &apiclient.Client{Address: r.nodes[0].Address}
	r.eventually(func() error {
		status = health.Status{}
		if err := api.Do(r.context(), "GET", "/cluster", nil, &status); err != nil {
			return err
		}
		if len(status.Shards) < len(r.nodes) || slices.ContainsFunc(status.Shards, func(s health.ShardStatus) bool {
			return s.Leader == "" || len(s.Nodes) < len(r.nodes) || slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return !n.InSync() })
		}) {
			return fmt.Errorf("the cluster has not recovered: %+v", status)
		}
		return nil
	})
	return status
}

func (r *rig) kill(n *localcluster.Node) {
	r.down = n
	n.Kill()
}

func (r *rig) restart() {
	require.NoError(r.t, r.down.Start())
	require.NoError(r.t, r.down.AwaitReady(r.context()))
	r.down = nil
}
