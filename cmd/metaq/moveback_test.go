package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/tools/moveback"
	"github.com/metaqio/metaq/metaqtest"
)

// In these tests, the target is another MetaQ, which speaks the same protocol. test/cluster moves back to Apache's brokers.

func (l *live) connectAdmin() *admin.Client {
	a, err := admin.Connect(l.t.Context(), l.server, admin.Options{Timeout: time.Minute})
	require.NoError(l.t, err)
	l.t.Cleanup(func() { a.Close() })
	return a
}

// unconsumed returns the bodies that a group has yet to consume, by queue.
func (l *live) unconsumed(group, topic string) (queues [][]string) {
	a := l.connectAdmin()
	offsets, err := a.Offsets(l.t.Context(), group, topic)
	require.NoError(l.t, err)
	for _, o := range offsets {
		require.NotEqual(l.t, int64(admin.NoOffset), o.Committed, o.Queue)
		pulled, err := a.Pull(l.t.Context(), o.Queue, o.Committed, 1000, "*", 0)
		require.NoError(l.t, err)
		bodies := []string{}
		for _, m := range pulled.Messages {
			bodies = append(bodies, string(m.Body))
		}
		queues = append(queues, bodies)
	}
	return queues
}

func TestThreeShardsMoveBackToOneBroker(t *testing.T) {
	t.Parallel()
	l, cluster := startAtFollower(t)
	target := startLive(t)
	back := "export rocketmq --yes --to " + target.server
	l.ok("topic create orders --queues 2 --attribute tag.policy=strict")
	l.ok("topic create spam --queues 1")
	a := l.connectAdmin()
	route, err := a.Route(t.Context(), "orders")
	require.NoError(t, err)
	send := func(from, to int) {
		for i, q := range route.WriteQueues() {
			for n := from; n < to; n++ {
				_, err := a.Send(t.Context(), q, admin.Outgoing{Body: fmt.Appendf(nil, "%d/%d", i, n)})
				require.NoError(t, err)
			}
		}
	}
	send(0, 10)
	l.ok("group create billing --retry-max 4")
	l.ok("group create audit")
	l.ok("group create idle")
	for i, q := range route.WriteQueues() {
		require.NoError(t, a.Commit(t.Context(), "billing", q, int64(5+i)))
		if i > 0 { // a queue without an offset is unconsumed
			require.NoError(t, a.Commit(t.Context(), "audit", q, 7))
		}
	}
	billing := l.unconsumed("billing", "orders")

	l.says(exitUsage, "--to is needed", "export rocketmq")
	l.says(exitUsage, "--to-access-key and --to-secret-file go together", back+" --to-access-key root")
	l.says(exitFailed, "RocketMQ needs name servers of its own", "export rocketmq --to "+l.server)
	l.says(exitFailed, "there is no topic spma", back+" --without spma")
	var plan moveback.Plan
	l.json(back+" --dry-run --without spam", &plan)
	require.Len(t, plan.Topics, 4, "with the retry topics")
	require.Equal(t, moveback.TopicPlan{Topic: "orders", Queues: 6, Messages: 10 + 4 + 4*3, Bytes: plan.Topics[3].Bytes}, plan.Topics[3])
	require.Subset(t, plan.Notes, []string{
		"the topic attribute tag.policy stays behind: orders", "these topics stay behind: spam", "the queues of these shards go to broker-a: broker-b, broker-c",
		"these groups have no offsets, so without --consumed they miss what all others have consumed: idle",
	})
	require.NotContains(t, target.ok("topic list"), "orders")

	l.says(exitDone, "copied 26 messages and 0 delayed messages, and set the progress of 3 groups", back)
	require.Equal(t, billing, target.unconsumed("billing", "orders"))
	audit := target.unconsumed("audit", "orders")
	require.Len(t, audit[0], 10)
	require.Equal(t, []string{"5/7", "5/8", "5/9"}, audit[5])
	require.Contains(t, target.ok("group show billing"), " 4 ")

	t.Log("a later run continues, under another leader")
	send(10, 12)
	require.NoError(t, a.Commit(t.Context(), "billing", route.WriteQueues()[0], 11))
	billing = l.unconsumed("billing", "orders")
	cluster.Leader("broker-a").Kill()
	l.until("export rocketmq --dry-run --to "+target.server, "orders")
	l.says(exitDone, "copied 12 messages", back)
	require.Equal(t, billing, target.unconsumed("billing", "orders"))
	l.says(exitDone, "copied 0 messages", back)

	t.Log("an offset on the target is not moved back, and older messages cannot be put in front")
	target.ok("offset skip --group billing --topic orders --yes")
	l.says(exitDone, "further on RocketMQ than in MetaQ, and are not moved back: billing", back)
	require.Empty(t, target.unconsumed("billing", "orders")[0])
	l.says(exitFailed, "queue 1 of topic orders on broker-a needs the offsets from 0 to 11, but RocketMQ has copies from 6 to 11", back+" --consumed")
	target.ok("topic delete orders --yes")
	l.says(exitDone, "copied 72 messages", back+" --consumed")
	require.Equal(t, billing, target.unconsumed("billing", "orders"))
}

func TestMovingBackCopiesLeasedMessagesAndUnusualBodies(t *testing.T) {
	t.Parallel()
	l, target := startLive(t), startLive(t)
	l.ok("topic create jobs --queues 1")
	l.ok("topic create odd --queues 1")
	l.amqp("/", &wire.QueueDeclare{Queue: "mail", Durable: true})
	l.typing("first\nsecond\nthird\n", "message send --topic jobs --lines -")
	l.ok("message send --topic mail --body letter")
	c := l.client()
	r, err := c.Receiver("workers", client.Subscribe("jobs", "*"), client.FromFirst(), client.Invisible(time.Hour))
	require.NoError(t, err)
	defer r.Close()
	got, err := r.Receive(t.Context(), 3)
	require.NoError(t, err)
	require.Len(t, got, 3)
	require.NoError(t, r.Ack(t.Context(), got[0], got[2]))

	p, err := c.Producer(client.LargeBodies(0))
	require.NoError(t, err)
	defer p.Close()
	large := bytes.Repeat([]byte(rand.Text()), 200_000)
	sent, err := p.Send(t.Context(), &client.Message{Topic: "odd", Body: large, Tag: "large", Keys: []string{"k"}, Flag: 7, Properties: map[string]string{"a": "b"}})
	require.NoError(t, err)
	require.NoError(t, l.request("POST /topics/odd/messages", nil))
	flags := l.asAdministrator()

	l.says(exitDone, "queues of AMQP and STOMP (1) become plain topics and groups", "export rocketmq --yes --to "+target.server+flags)
	require.Equal(t, [][]string{{"second", "third"}}, target.unconsumed("workers", "jobs"))
	require.Equal(t, []string{"letter"}, target.bodies("mail"))
	require.Contains(t, target.ok("group list"), "mail")
	require.NotContains(t, target.ok("topic list"), "METAQ_BODIES")
	odd, err := target.connectAdmin().Pull(t.Context(), admin.Queue{Topic: "odd", Broker: "broker-a"}, 0, 2, "*", 0)
	require.NoError(t, err)
	m := odd.Messages[0]
	require.True(t, bytes.Equal(large, m.Body))
	require.Equal(t, []any{sent.ID, "large", "k", int32(7), "b"}, []any{m.ID, m.Tag, m.Keys, m.Flag, m.Properties["a"]})
	require.Empty(t, odd.Messages[1].Body)
}

func TestWhatRocketMQCannotTakeIsNamedBeforeAnythingIsCopied(t *testing.T) {
	t.Parallel()
	l, target := startLive(t), startLive(t, func(s *daemon.Settings) { s.MaxMessageBytes = 1 << 20 })
	back := "export rocketmq --yes --to " + target.server
	l.ok("message send --topic large --queue 0 --file " + l.saved(strings.Repeat("x", 1<<20+1)))
	l.ok("message send --topic wide --queue 0 --body b --property trace=" + strings.Repeat("x", 32_400))
	l.ok("message send --topic plain --body b")
	l.says(exitFailed, "topic large: the body exceeds 1048576 bytes; raise maxMessageSize on broker-a (messages: 1, such as at offset 0 of queue 0 on broker-a)", back)
	l.says(exitFailed, "topic wide: the properties exceed", back+" --without large")
	back += " --without large,wide"

	l.ok("topic update plain --perm w")
	l.says(exitFailed, "topic plain cannot be read on broker-a", back)
	l.ok("topic update plain --perm rw")
	target.ok("topic create plain --queues 3")
	l.says(exitFailed, "topic plain has 3 read and 3 write queues on RocketMQ's broker-a", back)
	target.ok("topic delete plain --yes")
	l.ok("cluster config mixed-message-types=true")
	l.ok("topic create mix --type MIXED")
	l.says(exitFailed, "set enableMixedMessageType on RocketMQ's broker-a", back)
	l.ok("topic delete mix --yes")
	_, err := l.connectAdmin().Send(t.Context(), admin.Queue{Topic: "plain", Broker: "broker-a"},
		admin.Outgoing{Body: []byte("half"), Properties: [][2]string{{"TRAN_MSG", "true"}, {"PGROUP", "shop"}}})
	require.NoError(t, err)
	l.says(exitFailed, "open transactions (1) cannot be copied", back)
	require.NotContains(t, target.ok("topic list"), "plain")
}

func TestMovingBackWaitsForBindingsAndNamesLightQueues(t *testing.T) {
	t.Parallel()
	l, _ := startAtFollower(t)
	target := startLive(t)
	back := "export rocketmq --yes --to " + target.server
	l.ok("topic create orders --queues 1")
	l.ok("topic create audit --queues 1")
	l.ok("route bind orders audit --name b --paused")
	l.until("route show b", "paused")
	a := l.connectAdmin()
	_, err := a.Send(t.Context(), admin.Queue{Topic: "orders", Broker: "broker-a"},
		admin.Outgoing{Body: []byte("paid"), Properties: [][2]string{{"INNER_MULTI_DISPATCH", "%LMQ%phone"}}})
	require.NoError(t, err)
	require.NoError(t, a.Commit(t.Context(), "%LMQ%phones", admin.Queue{Topic: "%LMQ%phone", Broker: "broker-a"}, 0))

	l.says(exitFailed, "binding b has messages to forward (1)", back)
	require.NotContains(t, target.ok("topic list"), "orders")
	l.says(exitDone, "without --consumed their backlog too: %LMQ%phones", back+" --dry-run --without audit")
	l.ok("route resume b")
	l.until("export rocketmq --dry-run --to "+target.server, "nothing was changed")
	l.says(exitDone, "copied 2 messages", back)
	require.Equal(t, []string{"paid"}, target.bodies("audit"))
}

// planBack makes the plan of a move from a server to another one.
func planBack(t *testing.T, from, to *metaqtest.Server) *moveback.Plan {
	m := &moveback.Mover{
		Source: (&live{t: t, server: from.Addr()}).connectAdmin(), API: &apiclient.Client{Address: from.Addr(), Timeout: time.Minute}, Shards: []string{"broker-a"},
		Target: source.New(source.Options{Nameservers: []string{to.Addr()}, Timeout: time.Minute}), Progress: func(string, int64, int64) {},
	}
	t.Cleanup(m.Target.Close)
	plan, err := m.Plan(t.Context())
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	return plan
}

func TestDelayedMessagesMoveBackOnceAndNewSendsAreNoticed(t *testing.T) {
	t.Parallel()
	from, to := metaqtest.Start(t), metaqtest.Start(t)
	l, target := &live{t: t, server: from.Addr()}, &live{t: t, server: to.Addr()}
	from.CreateTopic("orders", 1)
	l.ok("message send --topic orders --body soon --delay 1h")
	l.ok("message send --topic orders --body later --delay 3h")
	l.ok("message send --topic orders --body level --property DELAY=18")

	for _, send := range []string{"--topic orders --body plain", "--topic other --body plain", "--topic orders --body last --delay 4h"} {
		plan := planBack(t, from, to)
		l.ok("message send " + send)
		_, err := plan.Copy(t.Context())
		require.ErrorContains(t, err, "still get messages, so stop their producers: "+strings.Fields(send)[1])
		if send == "--topic orders --body plain" {
			require.NotContains(t, target.ok("timer list"), "orders", "a recall must stay possible")
			plan = planBack(t, from, to)
			from.Advance(90 * time.Minute) // between the plan and the copy
			result, err := plan.Copy(t.Context())
			require.NoError(t, err)
			require.Equal(t, moveback.Result{Messages: 1, Delayed: 2}, result)
		}
	}
	from.Advance(time.Hour)
	to.Advance(2*time.Hour - time.Minute)
	require.Equal(t, []string{"plain", "soon"}, target.bodies("orders"))
	to.Advance(5 * time.Hour)
	require.Equal(t, []string{"plain", "soon", "level", "later", "last"}, target.bodies("orders"))
	from.Advance(5 * time.Hour)
	l.says(exitDone, "copied 0 messages and 0 delayed messages", "export rocketmq --yes --to "+to.Addr())
}

func TestADelayedCopyCountsOnlyWhileRocketMQHasIt(t *testing.T) {
	t.Parallel()
	from, to := metaqtest.Start(t, metaqtest.StoppedClock()), metaqtest.Start(t)
	l, target := &live{t: t, server: from.Addr()}, &live{t: t, server: to.Addr()}
	back := "export rocketmq --yes --to " + to.Addr()
	from.CreateTopic("orders", 1)
	l.ok("message send --topic orders --body reminder --delay 2s")
	l.says(exitDone, "0 messages and 1 delayed message", back)
	target.until("message get --topic orders", "reminder")
	from.Advance(time.Hour)
	l.says(exitDone, "copied 0 messages and 0 delayed", back)
	target.ok("topic delete orders --yes")
	l.says(exitDone, "copied 1 message and 0 delayed", back)
}
