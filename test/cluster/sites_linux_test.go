package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/cluster/health"
)

// sixInNamespaces gives nodes that are not started; none if a copy of this process has run the test.
func sixInNamespaces(t *testing.T) group {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	if os.Getenv(insideVariable) == "" {
		repeatInNamespace(t)
		return nil
	}
	return bridge(t, slices.Concat(newGroup(t), newGroup(t)))
}

func TestEachZoneIsCutInTurn(t *testing.T) {
	g := sixInNamespaces(t)
	if g == nil {
		return
	}
	for i, n := range g {
		n.start(g.join(), "--allow-anonymous", "--set=shards=3", "--set=sample-interval=1s", fmt.Sprint("--zone=z", i/2))
	}
	g.awaitBalance()
	l := startLoad(g)
	l.addJava(g, false)
	for i := 0; i < len(g); i += 2 {
		zone, rest := g[i:i+2], slices.Concat(g[:i], g[i+2:])
		g.awaitBalance()
		rest[0].awaitAnswer("the loss of zone z0 is survived\nthe loss of zone z1 is survived\nthe loss of zone z2 is survived", "cluster", "status")
		for _, n := range zone {
			n.isolate("drop", rest)
		}
		cut := time.Now()
		zone[0].awaitRefusal()
		l.awaitProgress()
		t.Logf("zone z%d is cut off: all senders have gone on after %v", i/2, time.Since(cut).Round(time.Millisecond))
		rest[0].awaitAnswer("must not fail now", "cluster", "status")
		l.awaitProgress()
		g.heal()
	}
	g.awaitBalance()
	l.check(g)
}

func TestSwitchoverAndBackLosesNothing(t *testing.T) {
	all := sixInNamespaces(t)
	if all == nil {
		return
	}
	east, west := all[:3], all[3:]
	west.moveAway(t, 50*time.Millisecond)
	east.form(3, "--allow-anonymous", "--region=east")
	l := startLoad(east)
	l.addJava(east, false)
	alone := medianLatencies(l)[0]
	for _, n := range west {
		n.start(all.join(), "--allow-anonymous", "--region=west")
	}
	east[0].awaitAnswer("standby region west: 3 of 3 nodes are ready", "cluster", "status")
	t.Logf("the median send of the Java client takes %v before the standby joins, and %v with its nodes on the same machine", alone, medianLatencies(l)[0])
	t.Run("latency", func(t *testing.T) { compareWithoutStandby(t, l) })
	east[0].awaitAnswer(`name one of ["east" "west"]`, "cluster", "switchover", "north")
	east[0].awaitAnswer("west would be the active region", "cluster", "switchover", "west", "--dry-run")

	east[0].admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, "timers", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
	})
	var fired []string
	for _, region := range []string{"west", "east"} {
		timers := l.sendTimers(region)
		east[0].awaitStatus("in sync", func(s health.Status) bool { return len(s.Standby) == 1 && s.Standby[0].Ready == 3 })
		begun := time.Now()
		said, err := east[0].ask("cluster", "switchover", region)
		require.NoError(t, err)
		t.Logf("the switchover to %s has taken %v:\n%s", region, time.Since(begun).Round(time.Millisecond), said)
		for _, s := range east[0].awaitLeaders() {
			require.Len(t, s.Nodes, len(all))
			for _, n := range s.Nodes {
				require.Equal(t, n.Region != region, n.Role == "learner", "%s on %s", s.Name, n.Address)
			}
		}
		l.awaitProgress()
		require.ElementsMatch(t, timers, l.resume(len(timers)), "the group goes on at the offsets that it had in the other region")
		fired = append(fired, timers...)
	}
	require.ElementsMatch(t, fired, slices.Collect(maps.Values(east[0].read("timers"))))
	l.check(east)
}

// compareWithoutStandby runs the same load on a cluster without a standby, at the same time. The standby's nodes take this machine's processors and
// disk, which those of another region would not, and so both clusters lose as much.
func compareWithoutStandby(t *testing.T, l *load) {
	control := newGroup(t).form(3)
	same := startLoad(control)
	same.addJava(control, false)
	took := medianLatencies(same, l)
	t.Logf("side by side, it takes %v without a standby, and %v with one", took[0], took[1])
}

// medianLatencies are those of the next sends of each load's Java client, or without it of ours.
func medianLatencies(loads ...*load) (medians []time.Duration) {
	const sends = 1000
	sender := goPlain
	if _, java := loads[0].acks()[javaPlain]; java {
		sender = javaPlain
	}
	var from []int
	for _, l := range loads {
		from = append(from, len(l.acks()[sender])+sends) // after a warm-up
	}
	for i, l := range loads {
		for count := 0; count < from[i]+sends; { // the deadline is for each step, so only a sender that hangs fails
			before := count
			eventually(l.t, func() error {
				if count = len(l.acks()[sender]); count == before {
					return fmt.Errorf("%s has sent only %d messages", sender, count)
				}
				return nil
			})
		}
		var took []time.Duration
		for _, a := range l.acks()[sender][from[i]:] {
			took = append(took, a.took)
		}
		medians = append(medians, percentile(took, 50))
	}
	return medians
}

// sendTimers sends messages that are due before, during and after a switchover that begins now.
func (l *load) sendTimers(prefix string) (bodies []string) {
	p, err := l.client.Producer(client.ProducerGroup(prefix), client.Retries(0))
	require.NoError(l.t, err)
	for i := range 30 {
		m := &client.Message{Topic: "timers", Body: fmt.Append(nil, prefix, i), Delay: time.Duration(i+1) * 200 * time.Millisecond}
		_, err := p.Send(l.t.Context(), m)
		require.NoError(l.t, err)
		bodies = append(bodies, string(m.Body))
	}
	return bodies
}

// resume runs a new consumer of the timers until it has had so many, and commits its offsets.
func (l *load) resume(count int) (bodies []string) {
	var mu sync.Mutex
	k, err := l.client.Consumer("resuming", func(_ context.Context, d *client.Delivery) error {
		mu.Lock()
		defer mu.Unlock()
		bodies = append(bodies, string(d.Body))
		return nil
	}, client.Subscribe("timers", ""), client.FromFirst())
	require.NoError(l.t, err)
	eventually(l.t, func() error {
		mu.Lock()
		defer mu.Unlock()
		if len(bodies) < count {
			return fmt.Errorf("only these timers have fired: %q", bodies)
		}
		return nil
	})
	require.NoError(l.t, k.Shutdown(l.t.Context()))
	return bodies
}
