//go:build rabbitmq

package rabbitmq

import (
	"flag"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

var kills = flag.Int("kills", 20, "how often a node is killed")

func TestNothingConfirmedIsLostThroughKills(t *testing.T) {
	r := newRig(t)
	r.startApplications()
	for round := range *kills {
		r.awaitMovement()
		victim, why := r.chooseVictim(round)
		began := time.Now()
		r.kill(victim)
		r.awaitMovement() // this may be what was in flight
		r.awaitMovement()
		t.Logf("kill %d, of %s: all flows have moved twice after %.0f s", round+1, why, time.Since(began).Seconds())
		r.restart()
	}
	r.awaitHealth()
	r.awaitMovement()
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, "stop"), nil, 0o600))
	r.eventually(func() error { return r.flows().complete() })
	all := r.flows()
	for _, name := range flowNames {
		t.Logf("%-14s %v", name, all[name])
	}
}

func (r *rig) startApplications() {
	jars, err := os.ReadFile("spring/target/classpath")
	require.NoError(r.t, err)
	host, port, _ := net.SplitHostPort(r.web)
	spring := r.start("spring", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", "-Djava.io.tmpdir="+r.dir,
		"-cp", r.path("spring/target/classes")+":"+string(jars), "metaq.rabbitmq.Application", "--server.address="+host, "--server.port="+port)
	python := r.path("target/venv/bin/python")
	r.start("celery-worker", python, "-m", "celery", "--app=tasks", "worker", "--pool=threads", "--concurrency=2")
	r.start("celery", python, "-m", "tasks")
	r.start("amqplib", "node", r.path("node/target/publisher.js"))
	require.NoError(r.t, spring.AwaitLog(r.context(), "Started Application"))
	r.start("browser", "node", r.path("node/target/browser.js"))
}

func (r *rig) awaitMovement() {
	r.t.Helper()
	before := r.flows()
	r.eventually(func() error { return r.flows().movedSince(before) })
}

// chooseVictim takes turns between the leader of each shard, and the node that has the most connections of AMQP or of STOMP.
func (r *rig) chooseVictim(round int) (victim *localcluster.Node, why string) {
	shards := r.awaitHealth().Shards
	switch round % 4 {
	case 1:
		return r.nodes[r.amqp.busiest()], "the node with the most AMQP clients"
	case 3:
		return r.nodes[r.stomp.busiest()], "the node with the most STOMP clients"
	}
	shard := shards[round/2%len(shards)]
	return r.nodes[slices.IndexFunc(r.nodes, func(n *localcluster.Node) bool { return n.Address == shard.Leader })], "the leader of " + shard.Name
}
