//go:build apache

package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// mishaps are what makes a move harder.
type mishaps struct {
	kills    bool // of the shards' leaders, in each phase
	planned  bool // changes of leader, after the switch
	assigned bool // consumers with assigned queues take part
}

func TestImportFromApacheWithAssignedQueuesAndKilledLeaders(t *testing.T) {
	moveIn(t, apache5, sourceLock{}, mishaps{kills: true, assigned: true})
}

// killLeader kills a shard's leader in a phase, and starts it again when the others have elected one. The importer has to go on.
func (m *move) killLeader(importer *process, shard, phase string) {
	if !m.kills {
		return
	}
	leader := m.leaderOf(shard)
	m.awaitPhase(importer, shard, phase)
	leader.kill()
	m.note("the leader of " + shard + " is killed while it is " + phase)
	m.nodes.without(leader)[0].awaitStatus("led by the others", func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool { return s.Leader == "" || s.Leader == leader.address })
	})
	leader.start(append([]string{m.nodes.join()}, nodeSettings...)...)
	m.nodes.awaitWhole()
}

// loseMajority leaves the shards without a leader until the producers have polled their routes several times.
func (m *move) loseMajority(c *clients, shard string) {
	if !m.kills {
		return
	}
	leader := m.leaderOf(shard)
	killed := group{leader, m.nodes.without(leader)[0]}
	for _, n := range killed {
		n.kill()
	}
	m.source.admin(func(ctx context.Context, a *admin.Client) error {
		route, err := a.Route(ctx, "ordered")
		if err == nil && slices.ContainsFunc(route.WriteQueues(), func(q admin.Queue) bool { return q.Broker == shard }) {
			err = fmt.Errorf("the name server still has the queues of %s: %+v", shard, route)
		}
		return err
	})
	c.awaitOrderedAttempts(30)
	for _, n := range killed {
		n.start(append([]string{m.nodes.join()}, nodeSettings...)...)
	}
	m.nodes.awaitWhole()
	m.note(shard + " has been without a leader")
}

func (m *move) leaderOf(shard string) *node {
	shards := m.nodes.awaitShards(func(health.ShardStatus) bool { return true })
	return m.nodes.at(shards[slices.IndexFunc(shards, func(s health.ShardStatus) bool { return s.Name == shard })].Leader)
}

// startAssigned starts a consumer whose client polls routes for other consumers, and one whose client has nothing else.
func (m *move) startAssigned(c *clients) {
	if !m.assigned {
		return
	}
	c.tell("assign", "assigned", "consumers")
	c.tell("assign", "alone", "alone")
	c.assigning = []string{"assigned", "alone"}
	c.awaitHistory()
}

// restartAssigned does what the switch has asked for, but only to the consumer that needs it.
func (m *move) restartAssigned(c *clients, ended *process) {
	if !m.assigned {
		return
	}
	require.Contains(m.t, ended.said(), "restart those of these groups after its switch: alone, assigned")
	c.tell("assign", "alone", "restarted")
}

// A slave that lacks the last message becomes the master in the middle of the switch, and gets a slave of its own.
func TestImportFromApacheThatFailsOverToAShorterLog(t *testing.T) {
	const secondPort, thirdPort = 10921, 10931
	s, n := startSource(t, apache5, sourceLock{}, brokerA), newNode(t)
	n.start()
	n.awaitReady()
	m := &move{t: t, source: s, via: n, api: newAPIClient(t, ""), begun: time.Now()}
	s.createTopics(1, "small")
	pull := func(port int) (*protocol.Command, error) {
		return s.call(port, protocol.ReqPullMessage, "", "consumerGroup", "TOOLS_CONSUMER", "topic", "small", "queueId", "0", "queueOffset", "0", "maxMsgNums", "9",
			"sysFlag", "4", "commitOffset", "0", "suspendTimeoutMillis", "0", "subscription", "*", "subVersion", "0", "expressionType", "TAG")
	}
	startSlave := func(port int, home string) *process {
		slave := s.launchBroker(brokerA, port, home, "brokerId=1", "brokerRole=SLAVE", "slaveReadEnable=true")
		slave.awaitBoot()
		eventually(t, func() error {
			answer, err := pull(port)
			if err == nil && !strings.Contains(string(answer.Body), "first") {
				err = fmt.Errorf("the slave answers %d: %s", answer.Code, answer.Remark)
			}
			return err
		})
		return slave
	}
	m.sendSmall("first")
	home := t.TempDir()
	slave := startSlave(secondPort, home)
	require.NoError(t, slave.cmd.Process.Signal(syscall.SIGTERM))
	slave.wait()
	m.sendSmall("lost")
	m.run(0, "follow", "--until-caught-up")

	interrupted := m.start("switch", "--broker", brokerA, "--yes", "--settle", "30s")
	m.awaitPhase(interrupted, brokerA, "switching")
	s.brokers[0].kill()
	s.brokers[0] = s.launchBroker(brokerA, secondPort, home, "slaveReadEnable=true")
	m.requireEnd(interrupted, 1)
	require.Contains(t, interrupted.said(), "ends at 1, but was copied up to 2: the source has lost messages")
	_, err := n.ask("topic", "delete", "small", "--broker", brokerA, "--yes", "--discard")
	require.NoError(t, err)

	startSlave(thirdPort, t.TempDir())
	refused := m.startSwitch(brokerA)
	m.requireEnd(refused, 1)
	require.Contains(t, refused.said(), "set slaveReadEnable=false")
	_, err = s.call(secondPort, protocol.ReqUpdateBrokerConfig, "slaveReadEnable=false")
	require.NoError(t, err)
	m.sendSmall("second")
	done := m.startSwitch(brokerA)
	m.requireEnd(done, 0)
	require.Contains(t, done.said(), fmt.Sprintf("stop 127.0.0.1:%d, 127.0.0.1:%d for good", secondPort, thirdPort))
	require.Empty(t, m.verify(0))
	require.Equal(t, map[string]int{"first": 1, "second": 1}, n.count("small"))
	answer, err := pull(thirdPort)
	require.NoError(t, err)
	require.EqualValues(t, protocol.RespNoPermission, answer.Code)
}

// A 4.x broker that starts again takes its name back, and registers its topics as read-only.
func TestImportFromApache4ThatRestartsAfterTheShardHasOpened(t *testing.T) {
	s, n := startSource(t, apache4, sourceLock{}, brokerA), newNode(t)
	n.start()
	n.awaitReady()
	m := &move{t: t, source: s, via: n, api: newAPIClient(t, ""), begun: time.Now()}
	s.createTopics(1, "small")
	m.sendSmall("first")
	m.run(0, "follow", "--until-caught-up")
	interrupted := m.start("switch", "--broker", brokerA, "--yes", "--settle", "1s", "--quiet", "1h")
	eventually(t, func() error {
		interrupted.requireRunning()
		if !strings.Contains(interrupted.said(), "taking over delayed messages") {
			return fmt.Errorf("the sweep has not begun: %s", interrupted.said())
		}
		return nil
	})
	interrupted.kill()
	s.restartBrokers()
	s.brokers[0].awaitBoot()
	m.requireEnd(m.startSwitch(brokerA), 0)

	a, err := admin.Connect(t.Context(), apacheNames, admin.Options{Timeout: limit})
	require.NoError(t, err)
	defer a.Close()
	route, err := a.Route(t.Context(), "small")
	require.NoError(t, err)
	require.Len(t, route.WriteQueues(), 1, "%+v", route)
	require.Equal(t, n.address, route.Brokers[0].Addr)
	require.Empty(t, m.verify(0))

	// The name server also learns of a change that leaves the table of topics as it is.
	for _, perm := range []int32{admin.PermRead, admin.PermRead | admin.PermWrite, admin.PermRead, admin.PermRead | admin.PermWrite} {
		_, err := n.ask("cluster", "config", fmt.Sprint("brokerPermission=", perm))
		require.NoError(t, err)
		eventually(t, func() error {
			route, err := a.Route(t.Context(), "small")
			if err == nil && route.Brokers[0].Perm != perm {
				err = fmt.Errorf("the route is %+v, without the permission %d", route, perm)
			}
			return err
		})
	}
}
