//go:build apache

package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/message"
)

func TestImportFromApache5(t *testing.T) {
	moveIn(t, apache5, sourceLock{}, mishaps{}).moveBack("broker-x")
}

func TestImportFromApache4(t *testing.T) {
	moveIn(t, apache4, sourceLock{}, mishaps{planned: true}).moveBack(brokerA, brokerB)
}

var nodeSettings = []string{
	"--set=message-delay-levels=" + delayLevels, "--set=transaction-timeout=2s", "--set=transaction-check-interval=1s", "--set=transaction-check-max=1000",
}

// move is an import into a cluster.
type move struct {
	t      *testing.T
	source *source
	nodes  group
	via    *node // a follower
	mishaps
	api   *apiClient
	begun time.Time
}

// moveIn takes over two brokers: broker-a becomes the cluster's empty shard, and broker-b is added. No client is restarted.
func moveIn(t *testing.T, r release, lock sourceLock, mishaps mishaps) *move {
	g := newGroup(t)
	m := &move{t: t, nodes: g, mishaps: mishaps, api: newAPIClient(t, ""), begun: time.Now()}
	leader := g.start(nodeSettings...)
	m.via, m.source = g.without(leader)[0], startSource(t, r, lock, brokerA, brokerB)
	m.source.createTopics(2, "plain", "ordered", "delayed", "transactions", "failing", "small")
	m.pinQueues()
	m.sendSmall("first")
	m.note("the source serves")
	c := startClients(m.source, 0)
	old := c.awaitHistory()
	oldUntil := time.Now()
	c.tell("park")
	m.note("the source has a history")

	endWatch := m.watchRoute()
	m.startAssigned(c)
	m.run(0, "check")
	follow := m.start("follow")
	m.awaitCopy(follow, 1)
	follow.kill()
	m.plantDifference()
	follow = m.start("follow")
	m.awaitCopy(follow, 2)
	m.killLeader(follow, brokerB, "following")
	m.killLeader(follow, brokerA, "following")
	m.note("the copy follows")

	c.tell("park")
	interrupted := m.startSwitch(brokerA)
	m.killLeader(interrupted, brokerA, "switching")
	m.awaitPhase(interrupted, brokerA, "sweeping", "moved")
	interrupted.kill()
	c.awaitSends("plain")
	m.requireEnd(m.startSwitch(brokerA), 0)
	m.loseMajority(c, brokerA)
	c.awaitSends(steadyKinds...)
	c.tell("park")
	last := m.startSwitch(brokerB)
	m.killLeader(last, brokerB, "sweeping")
	m.requireEnd(last, 0)
	m.restartAssigned(c, last)
	m.requireEnd(follow, 0)
	c.tell("decide")
	require.Empty(t, m.verify(0))

	m.changeLeaders(c)
	m.source.stopBrokers()
	m.note("Apache's brokers have stopped")
	endWatch()
	c.awaitSends(steadyKinds...)
	c.tell("end")
	c.judge(m.via)
	for body, f := range old {
		c.requireFound(m.via, body, f, oldUntil)
	}
	require.Equal(t, map[string]int{"first": 1, "second": 1}, m.via.count("small"))
	c.kill()
	return m
}

func (m *move) note(what string) {
	m.t.Helper()
	m.t.Logf("%s, after %v: %s", clock(time.Now().UnixMilli()), time.Since(m.begun).Round(time.Second), what)
}

func (m *move) arguments(step ...string) []string {
	servers := m.via.address
	if m.kills {
		servers = m.nodes.addresses()
	}
	return slices.Concat([]string{"import", "rocketmq"}, step, []string{"--from", apacheNames, "--server", servers}, m.source.lock.importerOption)
}

func (m *move) start(step ...string) *process {
	return startProcess(m.t, strings.Join(step, " "), command(m.t.Context(), binary, m.arguments(step...)...))
}

// startSwitch waits for several of the clients' commits and route polls, which come every second.
func (m *move) startSwitch(broker string) *process {
	return m.start(append([]string{"switch", "--broker", broker, "--yes", "--settle", "2s", "--quiet", "5s"}, m.source.lock.switchOption...)...)
}

func (m *move) requireEnd(p *process, code int) {
	m.t.Helper()
	require.Equal(m.t, code, p.wait(), p.name)
	m.note(p.name + " has ended:\n" + p.said())
}

func (m *move) run(code int, step ...string) {
	m.t.Helper()
	m.requireEnd(m.start(step...), code)
}

// verify returns the differences.
func (m *move) verify(code int) []string {
	m.t.Helper()
	var out strings.Builder
	cmd := command(m.t.Context(), binary, m.arguments("verify", "--output", "json")...)
	cmd.Stdout = &out
	require.Equal(m.t, code, startProcess(m.t, "verify", cmd).wait(), &out)
	var report struct {
		Queues []struct {
			Shard, Topic string
			Compared     int
		}
		Differences []string
	}
	require.NoError(m.t, json.Unmarshal([]byte(out.String()), &report))
	compared := map[string]int{}
	for _, q := range report.Queues {
		compared[q.Shard] += q.Compared
	}
	for _, b := range m.source.brokers {
		require.Positive(m.t, compared[b.name], b.name)
	}
	m.note(fmt.Sprintf("verify has compared %v, and found %q", compared, report.Differences))
	return report.Differences
}

// awaitCopy waits until both shards have plain messages, and the topic small has so many.
func (m *move) awaitCopy(follow *process, small int) {
	m.t.Helper()
	eventually(m.t, func() error {
		follow.requireRunning()
		ends := map[string]int{}
		for _, shard := range []string{brokerA, brokerB} {
			var contents struct {
				Queues []struct {
					Topic string
					End   int
				}
			}
			if err := m.api.call(m.t.Context(), m.via, "GET", "/imports/"+shard+"/queues", nil, &contents); err != nil {
				return err
			}
			for _, q := range contents.Queues {
				ends[shard+"/"+q.Topic] += q.End
			}
		}
		if ends[brokerA+"/plain"] == 0 || ends[brokerB+"/plain"] == 0 || ends[brokerA+"/small"] != small {
			return fmt.Errorf("the copy has only %v", ends)
		}
		return nil
	})
}

func (m *move) awaitPhase(p *process, shard string, phases ...string) {
	m.t.Helper()
	eventually(m.t, func() error {
		var imports page[struct{ Shard, Phase string }]
		if err := m.api.call(m.t.Context(), m.via, "GET", "/imports", nil, &imports); err != nil {
			return err
		}
		for _, i := range imports.Items {
			if i.Shard == shard && slices.Contains(phases, i.Phase) {
				return nil
			}
		}
		p.requireRunning()
		return fmt.Errorf("%s is not %v: %v", shard, phases, imports.Items)
	})
}

func (m *move) sendSmall(body string) {
	m.source.admin(func(ctx context.Context, a *admin.Client) error {
		route, err := a.Route(ctx, "small")
		if err == nil {
			queues := route.ReadQueues()
			q := queues[slices.IndexFunc(queues, func(q admin.Queue) bool { return q.Broker == brokerA && q.ID == 0 })]
			_, err = a.Send(ctx, q, admin.Outgoing{Body: []byte(body)})
		}
		return err
	})
}

// plantDifference gives the copy another second message than the source, has verify find it, and deletes the topic so that it is copied again.
func (m *move) plantDifference() {
	now, host := time.Now().UnixMilli(), netip.MustParseAddrPort("127.0.0.1:10911")
	forged := message.AppendRecord(nil, &message.Record{
		Topic: []byte("small"), Body: []byte("forged"), QueueOffset: 1, BornTime: now, StoreTime: now, BornHost: host, StoreHost: host,
	})
	eventually(m.t, func() error {
		return m.api.call(m.t.Context(), m.via, "POST", "/imports/"+brokerA+"/copy", string(forged), nil)
	})
	m.sendSmall("second")
	m.source.admin(func(ctx context.Context, a *admin.Client) error { // Apache shows a message some time after it has acknowledged it
		stats, err := a.TopicStats(ctx, "small")
		if err == nil && !slices.ContainsFunc(stats, func(q admin.QueueStats) bool { return q.Max == 2 }) {
			err = fmt.Errorf("the source has only %+v", stats)
		}
		return err
	})
	differences := m.verify(1)
	require.Len(m.t, differences, 1)
	require.Regexp(m.t, "small.*its body differs", differences[0])
	_, err := m.via.ask("topic", "delete", "small", "--broker", brokerA, "--yes", "--discard")
	require.NoError(m.t, err)
}
