package cluster_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Upgrades from released programs. The program itself writes the data, so timers, transactions and pop receipts are live.

// The variables that name builds of releases.
const (
	previousVariable = "METAQ_PREVIOUS_BIN" // the last release
	mixableVariable  = "METAQ_52FA6C68_BIN" // the oldest release from which a cluster is upgraded node by node
	olderVariable    = "METAQ_E55E5B8_BIN"  // the release before that
)

var shardNames = []string{"broker-a", "broker-b", "broker-c"}

const quickSamples = "--set=sample-interval=500ms"

// released is the program that a variable names. Without one the test is skipped.
func released(t *testing.T, variable string) string {
	t.Helper()
	program := os.Getenv(variable)
	if program == "" {
		t.Skip(variable + " names no build of that release")
	}
	return program
}

// running gives all nodes a program for their next start.
func (g group) running(program string) group {
	for _, n := range g {
		n.program = []string{program}
	}
	return g
}

// withMixableReleases runs a test with the program of each release that can share a cluster with this one.
func withMixableReleases(t *testing.T, test func(t *testing.T, release string)) {
	t.Parallel()
	for name, variable := range map[string]string{"last": previousVariable, "52fa6c68": mixableVariable} {
		t.Run("release="+name, func(t *testing.T) {
			release := released(t, variable)
			t.Parallel()
			test(t, release)
		})
	}
}

// withDurabilities runs a test with each durability, on three nodes and three shards of a released program.
func withDurabilities(t *testing.T, release string, test func(g group, durability string)) {
	for _, durability := range []string{"sync", "async"} {
		t.Run("durability="+durability, func(t *testing.T) {
			t.Parallel()
			g := newGroup(t).running(release)
			test(g.form(len(shardNames), "--durability="+durability, quickSamples), "--durability="+durability)
		})
	}
}

func TestAnOlderClusterIsUpgradedWithAllNodesStopped(t *testing.T) {
	release := released(t, olderVariable)
	t.Parallel()
	withDurabilities(t, release, func(g group, durability string) {
		state := writeState(g[0])
		g[1].kill() // its views have to be recovered from the log
		g[0].stop()
		g[2].stop()
		g.running(binary).start(durability)
		state.check(g)
	})
}

func TestAnOlderClusterIsRefusedUntilItRunsAMixableRelease(t *testing.T) {
	const bothWays = " runs a release older than 52fa6c68, which cannot share a cluster with this one: upgrade all nodes to 52fa6c68 first, " +
		"or stop all nodes and upgrade them together"
	older, mixable := released(t, olderVariable), released(t, mixableVariable)
	t.Parallel()
	g := newGroup(t).running(older).form(1)
	g[0].putTopic("orders", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
	g[0].sendTo(shardNames[0], "orders", "before", 0)
	restart := func(n *node, program string) {
		n.stop()
		n.program = []string{program}
		n.start(g.join())
	}

	restart(g[0], binary)
	for _, n := range g[1:] {
		g[0].awaitLog(n.address + bothWays)
		g[0].awaitAnswer(n.address+bothWays, "cluster", "status", "--output=json")
	}
	g[1].sendTo(shardNames[0], "orders", "meanwhile", 0)
	require.NotContains(t, g[0].said(), `"msg":"ready"`)

	for _, program := range []string{mixable, binary} {
		for _, n := range g {
			restart(n, program)
			g.awaitWhole()
		}
	}
	g[0].lead()
	require.Subset(t, slices.Collect(maps.Values(g[0].read("orders"))), []string{"before", "meanwhile"})

	late := newNode(t)
	late.program = []string{older}
	late.start(append(g, late).join())
	late.awaitLog(late.address + bothWays)
	late.kill()
	g[0].program = []string{older} // its commands still work
	require.Contains(t, g[0].runOwn("", "cluster", "status"), g[2].address)
	require.Contains(t, g[0].runOwn("", "topic", "list"), "orders")
}

func TestARollingUpgradeOfShardsLosesNothing(t *testing.T) { withMixableReleases(t, upgradeShards) }

func upgradeShards(t *testing.T, release string) {
	withDurabilities(t, release, func(g group, durability string) {
		control := g.awaitWhole() // first, so that the steps give its shard and the others leaders of both programs
		g = append(group{control}, g.without(control)...)
		state := writeState(g[0])
		session, err := os.ReadFile(g[0].path("session"))
		require.NoError(g[0].t, err)
		api := newAPIClient(g[0].t, strings.TrimSpace(string(session)))
		secured, flags := newSecurity(g), []string{g.join(), durability, quickSamples}
		newFlags := slices.Concat(flags, secured.certificateFlags())
		l := startLoad(g, client.WithCredentials(service, firstSecret))
		l.addHTTP(g, api)
		if long && durability == "--durability=sync" {
			l.addJava(g, true, secured.javaEnvironment()...)
		}
		for i, step := range []struct {
			node    *node
			program string
			flags   []string
		}{
			{g[0], binary, newFlags},
			{g[0], release, flags}, // a way back
			{g[1], binary, newFlags},
			{g[0], binary, newFlags},
			{g[2], binary, slices.Concat(newFlags, []string{enforceNodeTLS})}, // on loopback there is no TLS otherwise
		} {
			l.settle(g)
			step.node.stop()
			l.awaitProgress()
			step.node.program = []string{step.program}
			step.node.start(step.flags...)
			g.awaitBalance()
			l.awaitProgress()
			step.node.useNewTopic(fmt.Sprint("mixed-", i))
			api.checkRoutes(g, fmt.Sprint("http-", i))
			api.awaitCompleteSample(g)
		}
		if durability == "--durability=sync" {
			secured.switchOn(l, api, newFlags)
		}
		l.check(g)
		l.requireNoJavaError(len(shardNames))
		state.check(g)
	})
}

// useNewTopic creates a topic, sends to each shard, and deletes the topic.
func (n *node) useNewTopic(name string) {
	n.putTopic(name, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
	for _, shard := range shardNames {
		n.sendTo(shard, name, shard, 0)
	}
	require.ElementsMatch(n.t, shardNames, slices.Collect(maps.Values(n.read(name))))
	n.admin(func(ctx context.Context, a *admin.Client) error { return a.DeleteTopic(ctx, name) })
	n.admin(func(ctx context.Context, a *admin.Client) error {
		if route, err := a.Route(ctx, name); !errors.Is(err, admin.ErrNotThere) {
			return errors.Join(err, fmt.Errorf("the deleted topic has a route: %+v", route))
		}
		return nil
	})
}

func (n *node) putTopic(name string, config admin.TopicConfig) {
	n.admin(func(ctx context.Context, a *admin.Client) error { return a.PutTopic(ctx, name, config) })
}

// callShard repeats a request to a shard's leader until the answer has one of the codes.
func (n *node) callShard(shard string, codes []int32, code int32, body string, fields ...any) (answer *protocol.Command) {
	n.t.Helper()
	n.admin(func(ctx context.Context, a *admin.Client) error {
		brokers, err := a.Brokers(ctx)
		i := slices.IndexFunc(brokers, func(b admin.Broker) bool { return b.Name == shard })
		if i < 0 {
			return errors.Join(err, fmt.Errorf("%s is not among %v", shard, brokers))
		}
		if answer, err = callOnce(ctx, brokers[i].Addr, code, []byte(body), fields...); err == nil && !slices.Contains(codes, answer.Code) {
			return fmt.Errorf("%s answers request %d with %s: %s", shard, code, protocol.RespName(answer.Code), answer.Remark)
		}
		return err
	})
	return answer
}

var success = []int32{protocol.RespSuccess}

func field(c *protocol.Command, name string) string {
	value, _ := c.Ext.Get(name)
	return string(value)
}

// sendTo sends to queue 0 of a shard.
func (n *node) sendTo(shard, topic, body string, flag int32, properties ...string) *protocol.Command {
	n.t.Helper()
	var encoded []byte
	for pair := range slices.Chunk(properties, 2) {
		encoded = message.AppendProperty(encoded, pair[0], pair[1])
	}
	return n.callShard(shard, success, protocol.ReqSendMessage, body, "producerGroup", "shop", "topic", topic, "defaultTopic", "none", "defaultTopicQueueNums", 1,
		"queueId", 0, "sysFlag", flag, "bornTimestamp", time.Now().UnixMilli(), "flag", 0, "properties", string(encoded))
}

// releasedState is what the released program was told and has answered.
type releasedState struct {
	listed   map[string]any
	halves   map[string]*protocol.Command // answers to half messages, by shard and body
	receipts map[string]string            // of the pop in each shard, without the message's offset
	password string
}

// writeState gives each shard messages, offsets, timers, transactions and popped messages, and the cluster topics, groups and users.
func writeState(n *node) *releasedState {
	s := &releasedState{halves: map[string]*protocol.Command{}, receipts: map[string]string{}}
	const open = admin.PermRead | admin.PermWrite
	for _, name := range []string{"orders", "timed", "paid", "jobs", "gone"} {
		n.putTopic(name, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: open})
	}
	n.putTopic("closed", admin.TopicConfig{ReadQueues: 3, WriteQueues: 2, Perm: admin.PermRead})
	n.putTopic("single", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: open, Order: true, Attributes: map[string]string{"shard": "broker-b"}})
	billing := admin.DefaultGroup()
	billing.Orderly, billing.RetryMaxTimes = true, 3
	n.admin(func(ctx context.Context, a *admin.Client) error {
		return errors.Join(a.PutGroup(ctx, "billing", billing), a.PutGroup(ctx, "workers", admin.DefaultGroup()), a.DeleteTopic(ctx, "gone"))
	})
	n.sendTo("broker-b", "single", "only here", 0)
	for i, shard := range shardNames {
		for j := range 5 {
			n.sendTo(shard, "orders", fmt.Sprint(shard, " order ", j), 0, message.PropertyKeys, fmt.Sprint("order-", j))
		}
		n.callShard(shard, success, protocol.ReqPullMessage, "", "consumerGroup", "billing", "topic", "orders", "queueId", 0, "queueOffset", 0, "maxMsgNums", 32,
			"sysFlag", 4, "commitOffset", 0, "suspendTimeoutMillis", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG")
		n.callShard(shard, success, protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "billing", "topic", "orders", "queueId", 0, "commitOffset", i+1)
		for _, body := range []string{"committed", "rolled back", "open"} {
			s.halves[shard+body] = n.sendTo(shard, "paid", body, message.FlagTransactionPrepared, message.PropertyHalf, "true", message.PropertyProducerGroup, "shop")
		}
		s.end(n, shard, "committed", message.FlagTransactionCommit)
		s.end(n, shard, "rolled back", message.FlagTransactionRollback)
		for _, body := range []string{"acknowledged before", "acknowledged after", "returned"} {
			n.sendTo(shard, "jobs", body, 0)
		}
		bodies, a := n.pop(shard)
		require.Len(n.t, bodies, 3)
		s.receipts[shard] = fmt.Sprintf("0 %s %s %s 0 %s 0", field(a, "popTime"), field(a, "invisibleTime"), field(a, "reviveQid"), shard)
		s.answerPop(n, shard, protocol.ReqAckMessage, 0)
		n.sendTo(shard, "timed", "tomorrow", 0, message.PropertyTimerDeliverMs, fmt.Sprint(time.Now().Add(24*time.Hour).UnixMilli()))
	}
	s.password = n.runOwn("", "access", "init")
	n.login(s.password)
	n.runOwn("", "access", "user", "add", "ada", "--role=developer", "--email=ada@example.com", "--token-file", n.path("session"))
	n.runOwn("", "access", "token", "create", "deploy", "--scope=developer", "--token-file", n.path("session"))
	s.listed = n.list()
	for _, shard := range shardNames { // last, so that they are due during the upgrade
		n.sendTo(shard, "timed", "soon", 0, message.PropertyTimerDeliverMs, fmt.Sprint(time.Now().Add(5*time.Second).UnixMilli()))
	}
	return s
}

// runOwn repeats a command of the node's own program until it succeeds, and returns its output: an election may come between at any time.
func (n *node) runOwn(input string, args ...string) string {
	n.t.Helper()
	var out []byte
	eventually(n.t, func() (err error) {
		cmd := command(n.t.Context(), n.program[0], append(args, "--server", n.address, "--timeout=1m")...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(input), n.t.Output()
		out, err = cmd.Output()
		return err
	})
	return string(out)
}

// login stores the administrator's session in the node's file "session".
func (n *node) login(password string) {
	require.NoError(n.t, os.WriteFile(n.path("session"), []byte(n.runOwn(password, "access", "login", "admin")), 0o600))
}

func (s *releasedState) end(n *node, shard, body string, decision int32) {
	half := s.halves[shard+body]
	_, position, err := message.ParseOffsetID(field(half, "msgId"))
	require.NoError(n.t, err)
	n.callShard(shard, success, protocol.ReqEndTransaction, "", "producerGroup", "shop", "commitLogOffset", int64(position),
		"tranStateTableOffset", field(half, "queueOffset"), "commitOrRollback", decision, "fromTransactionCheck", false)
}

// pop takes what a shard has of the topic jobs for an hour.
func (n *node) pop(shard string) (bodies []string, answer *protocol.Command) {
	answer = n.callShard(shard, []int32{protocol.RespSuccess, protocol.RespPollingTimeout, protocol.RespPullNotFound}, protocol.ReqPopMessage, "",
		"consumerGroup", "workers", "topic", "jobs", "queueId", -1, "maxMsgNums", 32, "invisibleTime", time.Hour.Milliseconds(), "pollTime", 0, "initMode", 0)
	for b := answer.Body; len(b) > 0; {
		var r message.Record
		size, err := r.Parse(b)
		require.NoError(n.t, err)
		bodies, b = append(bodies, string(r.Body)), b[size:]
	}
	return bodies, answer
}

// answerPop acknowledges a popped message, or makes it visible again.
func (s *releasedState) answerPop(n *node, shard string, code int32, offset int) {
	n.callShard(shard, success, code, "", "consumerGroup", "workers", "topic", "jobs", "queueId", 0,
		"extraInfo", s.receipts[shard]+" "+strconv.Itoa(offset), "offset", offset, "invisibleTime", 1)
}

// list is the part of the state that time does not change.
func (n *node) list() map[string]any {
	found := map[string]any{}
	for topic, count := range map[string]int{"orders": 15, "single": 1, "paid": 3, "jobs": 9} {
		found[topic] = n.read(topic)
		require.Len(n.t, found[topic], count, topic)
	}
	n.admin(func(ctx context.Context, a *admin.Client) error {
		var errs []error
		note := func(v any, err error) string {
			text, jsonErr := json.Marshal(v) // without addresses, which follow the leaders
			errs = append(errs, err, jsonErr)
			return string(text)
		}
		for _, topic := range []string{"orders", "closed", "single"} {
			config, err := a.Topic(ctx, topic)
			for i, b := range config.Brokers { // older releases do not tell this number; no queue was removed
				config.Brokers[i].StoredQueues = cmp.Or(b.StoredQueues, max(b.ReadQueues, b.WriteQueues))
			}
			found["topic "+topic] = note(config, err)
			route, err := a.Route(ctx, topic)
			found["route "+topic] = note([][]admin.Queue{route.ReadQueues(), route.WriteQueues()}, err)
		}
		found["group"], found["offsets"] = note(a.Group(ctx, "billing")), note(a.Offsets(ctx, "billing", "orders"))
		byKey, keyErr := a.ByKey(ctx, "orders", "order-2", false, 10)
		timers, _, timersErr := a.Timers(ctx, "timed", 10)
		halves, _, halvesErr := a.Transactions(ctx, "shop", 10)
		if err := errors.Join(keyErr, timersErr, halvesErr); err != nil {
			return err
		}
		if _, err := a.Route(ctx, "gone"); !errors.Is(err, admin.ErrNotThere) || len(byKey) != 3 || len(timers) != 3 || len(halves) != 3 {
			return errors.Join(err, fmt.Errorf("wanted no deleted topic and 3 of each: %d messages by key, %d timers, %d open transactions", len(byKey), len(timers), len(halves)))
		}
		found["timers"] = note(timers, nil)
		return errors.Join(errs...)
	})
	return found
}

// check requires the state on each node as the leader, and then continues the timers, transactions and pops.
func (s *releasedState) check(g group) {
	t := g[0].t
	for _, n := range g {
		n.lead()
		require.Equal(t, s.listed, n.list(), n.address)
		require.Equal(t, onEachShard("soon"), n.read("timed"))
		n.login(s.password)
		n.awaitAnswer("ada@example.com", "access", "user", "list", "--token-file", n.path("session"))
		n.awaitAnswer("deploy", "access", "token", "list", "--token-file", n.path("session"))
	}
	n := g[0]
	for _, shard := range shardNames {
		s.end(n, shard, "open", message.FlagTransactionCommit)
		bodies, _ := n.pop(shard)
		require.Empty(t, bodies, "popped messages stay invisible")
		s.answerPop(n, shard, protocol.ReqAckMessage, 1)
		s.answerPop(n, shard, protocol.ReqChangeMessageInvisibletime, 2)
		eventually(t, func() error {
			if bodies, _ = n.pop(shard); len(bodies) == 0 {
				return fmt.Errorf("%s does not deliver the returned message", shard)
			}
			return nil
		})
		require.Equal(t, []string{"returned"}, bodies)
	}
	require.Equal(t, onEachShard("committed", "open"), n.read("paid"))
}

// onEachShard is the content of a topic whose queue 0 has these bodies on each shard.
func onEachShard(bodies ...string) map[place]string {
	all := map[place]string{}
	for _, shard := range shardNames {
		for offset, body := range bodies {
			all[place{queue{shard, 0}, int64(offset)}] = body
		}
	}
	return all
}

func TestABackupOfAReleaseIsRestoredWhole(t *testing.T) { withMixableReleases(t, restoreBackupOf) }

func restoreBackupOf(t *testing.T, release string) {
	n := group{newNode(t)}.running(release).form(len(shardNames), "--set=join-nodes=1")[0]
	state := writeState(n)
	n.runOwn("", "backup", "create", "--to", n.path("backups"), "--token-file", n.path("session"))
	n.stop()
	restored, _ := n.restoreBackup()
	restored.awaitMessages("timed", len(shardNames))
	state.check(group{restored})
}
