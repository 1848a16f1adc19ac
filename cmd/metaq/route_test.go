package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/message"
	"github.com/metaqio/metaq/metaqtest"
)

// routeRig is a server or a cluster whose topics a test can read directly.
type routeRig struct {
	*live
	stored func(topic string) []metaqtest.Message
	flags  string // that sign in
}

func startRouteRig(t *testing.T, topics string, options ...metaqtest.Option) (*routeRig, *metaqtest.Server) {
	t.Parallel()
	s := metaqtest.Start(t, append(options, metaqtest.Setting("sample-interval", "200ms"))...)
	for topic := range strings.FieldsSeq(topics) {
		s.CreateTopic(topic, 1)
	}
	return &routeRig{live: &live{t: t, server: s.Addr()}, stored: s.Messages}, s
}

func (r *routeRig) run(lines ...string) {
	r.t.Helper()
	for _, line := range lines {
		r.ok(line + r.flags)
	}
}

// send stores messages whose tags are their bodies.
func (r *routeRig) send(topic, bodies string, flags ...string) {
	r.t.Helper()
	for body := range strings.FieldsSeq(bodies) {
		r.run(fmt.Sprintf("message send -t %s --body %s --tag %s %s", topic, body, body, strings.Join(flags, " ")))
	}
}

func (r *routeRig) refuses(line, why string) {
	r.t.Helper()
	fails(r.t, why, "", line+" --server "+r.server+r.flags)
}

func (r *routeRig) bodies(topic string) (bodies []string) {
	for _, m := range r.stored(topic) {
		bodies = append(bodies, string(m.Body))
	}
	return bodies
}

func (r *routeRig) awaitBinding(name string, is func(routing.Binding) bool) (b routing.Binding) {
	r.t.Helper()
	testcluster.Until(r.t, func() error {
		b = routing.Binding{}
		r.json("route show "+name+r.flags, &b)
		if !is(b) {
			return fmt.Errorf("the binding is %+v", b)
		}
		return nil
	})
	return b
}

// settle waits until some bindings, one after the other, have no lag.
func (r *routeRig) settle(names ...string) {
	r.t.Helper()
	for _, name := range names {
		r.awaitBinding(name, func(b routing.Binding) bool { return b.Lag == 0 && b.State == routing.Active && b.Missing == nil })
	}
}

func (r *routeRig) requireBodies(topic, want string) {
	r.t.Helper()
	require.Equal(r.t, want, strings.Join(r.bodies(topic), " "), topic)
}

func TestBindingsCopyTheMatchingMessages(t *testing.T) {
	r, _ := startRouteRig(t, "orders all paid eu users second")
	r.send("orders", "earlier")
	r.run("route bind orders all --name all", "route bind orders paid --tags paid||failed --name paid", "route bind orders eu --sql region='eu' --name eu",
		"route bind orders users --pattern user.*.created --name users", "route bind paid second --tags failed --name second",
		"route bind orders all --tags paid --name twice", "route bind orders all --name all")
	r.send("orders", "paid user.eu.created", "--property region=eu --key k")
	r.send("orders", "failed user.created", "--property region=us")
	r.settle("all", "paid", "eu", "users", "second")
	r.requireBodies("all", "paid user.eu.created failed user.created")
	r.requireBodies("paid", "paid failed")
	r.requireBodies("eu", "paid user.eu.created")
	r.requireBodies("users", "user.eu.created")
	r.requireBodies("second", "failed")

	original, copied := r.stored("orders")[1], r.stored("eu")[0]
	require.Equal(t, []any{original.ID, "k", original.Born, "eu"}, []any{copied.ID, copied.Keys, copied.Born, copied.Properties[message.PropertyBinding]})
	require.Regexp(t, `(?s)paid .*└─ second \[tags: failed\]`, r.ok("route graph orders"))
	require.Regexp(t, `paid +second +second`, r.ok("route explain orders --tag failed"))
	require.NotContains(t, r.ok("route explain orders --id "+original.ID), "users")
	require.Regexp(t, `copied +by binding eu +0 +eu`, r.ok("message trace "+original.ID+" --topic orders"))
}

func TestExchangesRouteByTheirTypes(t *testing.T) {
	r, _ := startRouteRig(t, "source direct patterns all any rest")
	r.run("route exchange create fan --type fanout", "route exchange create rest --type fanout", "route exchange create direct --type direct --alternate rest",
		"route exchange create topic --type topic", "route exchange create headers --type headers",
		"route bind source exchange:fan --name in", "route bind exchange:fan exchange:direct", "route bind exchange:fan exchange:topic",
		"route bind exchange:topic exchange:fan --pattern #", "route bind exchange:fan exchange:headers", "route bind exchange:rest rest",
		"route bind exchange:direct direct --routing-key a.b", "route bind exchange:topic patterns --pattern a.*", "route bind exchange:topic patterns --pattern #.b",
		"route bind exchange:headers all --header x=1 --header y", "route bind exchange:headers any --header x=1 --header y --any --name any")
	r.send("source", "a.b", "--property x=1 --property y=2")
	r.settle("in")
	r.run("route publish fan --tag c.d.b --body c.d.b --property x=1", "route publish fan --tag z --body z --property x=2")
	for topic, want := range map[string]string{"direct": "a.b", "patterns": "a.b c.d.b", "all": "a.b", "any": "a.b c.d.b", "rest": "c.d.b z"} {
		r.requireBodies(topic, want)
	}

	r.refuses("route publish headers --body x", "stored nowhere")
	r.run("route pause any")
	r.refuses("route publish headers --body x --property y=1", "is paused")
	r.refuses("route exchange delete rest --discard --yes", "is the alternate of direct")
	r.refuses("route exchange delete headers --yes", "has bindings")
	r.run("route exchange delete headers --discard --yes", "route exchange create headers --type fanout")
	r.refuses("route publish headers --body x --property y=1", "stored nowhere")
}

func TestWrongBindingsAreRefused(t *testing.T) {
	r, s := startRouteRig(t, "a b")
	s.CreateTopic("halves", 1, "message.type=TRANSACTION")
	r.run("route exchange create x --type topic", "route exchange create y --type fanout", "route bind a exchange:x --name in", "route bind exchange:x b --pattern #",
		"route bind b exchange:y")
	for line, why := range map[string]string{
		"route bind a a": "cycle a → a", "route bind b a": "cycle b → a → exchange:x → b", "route exchange update y --alternate x": "cycle",
		"route bind a nowhere": `no topic "nowhere"`, "route bind a exchange:z": `no exchange "z"`, "route bind a x": "write exchange:x",
		"route bind a b --sql a==": "SQL92 condition is wrong", "route bind a b --pattern a.b*": "whole words", "route bind a b --routing-key k": "only tags, sql, pattern",
		"route bind exchange:x b": "needs a pattern", "route bind exchange:y a --since 1h": "stores no messages", "route bind a b --name in": "exists already",
		"route bind a b --name a/b": "no name for a binding", "route bind a halves": "takes only messages of the type", "route bind a RMQ_SYS_TRACE_TOPIC": "RMQ_SYS_TRACE_TOPIC",
		"route exchange create x --type direct": "exists already", "route pause nothing": `no binding "nothing"`,
	} {
		r.refuses(line, why)
	}
	r.run("route bind a b --dry-run")
	var list []routing.Binding
	r.json("route list", &list)
	require.Len(t, list, 3)
}

func TestABindingStartsInThePastAndWaitsWhileItIsPaused(t *testing.T) {
	r, s := startRouteRig(t, "orders audit other")
	r.send("orders", "old")
	s.Advance(2 * time.Hour)
	r.run("route bind orders audit --tags paid --name paid", "route bind orders other --name other")
	r.send("orders", "failed paid")
	r.settle("paid")
	r.run("route bind orders audit --since earliest --tags failed||paid --name past")
	r.settle("past")
	r.requireBodies("audit", "paid failed")

	r.run("route pause past")
	r.send("orders", "failed")
	r.settle("other")
	r.requireBodies("other", "failed paid failed")
	r.awaitBinding("past", func(b routing.Binding) bool { return b.Lag == 1 && b.State == routing.Paused })
	r.refuses("route unbind past --yes", "(lag 1)")
	s.Kill()
	s.Restart()
	r.awaitBinding("past", func(b routing.Binding) bool { return b.Lag == 1 && b.State == routing.Paused })
	said, err := runLine("", "route resume past --server "+r.server)
	require.NoError(t, err)
	require.NotContains(t, said, "paused")
	r.run("route update past --tags old||failed||late")
	r.send("orders", "late")
	r.settle("past", "other")
	r.requireBodies("audit", "paid failed failed late")
	r.requireBodies("other", "failed paid failed late")
}

func TestOnlyVisibleMessagesAreForwarded(t *testing.T) {
	r, s := startRouteRig(t, "orders copies")
	r.run("route bind orders copies --name b", "message send -t orders --body later --delay 1h", sendHalf+"committed --key yes", sendHalf+"undone --key no")
	r.send("orders", "now")
	r.settle("b")
	r.requireBodies("copies", "now")
	open := r.transactions()
	r.run(fmt.Sprint("txn commit --yes ", open["yes"].Position), fmt.Sprint("txn rollback --yes ", open["no"].Position))
	s.Advance(61 * time.Minute)
	r.until("message get -t orders --from earliest", "later")
	r.settle("b")
	r.requireBodies("copies", "now committed later")
}

func TestARefusedCopyBecomesADeadLetter(t *testing.T) {
	r, s := startRouteRig(t, "orders small")
	large := strings.Repeat("x", 2000)
	r.run("limit set topic small --size 1KiB", "route bind orders small --name b", "message send -t orders --body "+large)
	r.send("orders", "next")
	r.settle("b")
	s.CutPower()
	s.Restart()
	r.settle("b")
	r.requireBodies("small", "next")
	r.until("dead-letter list --group METAQ_BINDING_b", "1024")
	r.awaitBinding("b", func(b routing.Binding) bool { return b.DeadLetters == 1 })
	r.until("alarm list", "binding-dead-letters")

	r.run("limit remove topic small", "dead-letter resend --group METAQ_BINDING_b --from earliest --yes")
	r.requireBodies("small", "next "+large)
	require.Len(t, r.stored("orders"), 2)
}

func TestABindingStopsWithTheRightsOfItsCreator(t *testing.T) {
	r, _ := startRouteRig(t, "orders audit")
	r.flags = r.asAdministrator()
	key := " --access-key shop --secret-key-file " + r.saved(r.ok("access user add shop --role service --sub orders --pub audit"+r.flags))
	r.run("access enable --force")
	r.ok("route bind orders audit --name b" + key)
	r.send("orders", "first")
	r.settle("b")

	r.run("access rule delete shop Topic:audit")
	r.send("orders", "second")
	stopped := r.awaitBinding("b", func(b routing.Binding) bool { return b.State == routing.Stopped && b.Lag == 1 })
	require.Contains(t, stopped.Problem, "Topic:audit")
	r.until("alarm list"+r.flags, "binding-stopped")
	r.requireBodies("audit", "first")
	r.run("access rule set shop Topic:audit --actions pub")
	r.settle("b")

	r.run("access user remove shop --yes", "access user add shop --role service --sub orders --pub audit")
	r.send("orders", "third")
	r.awaitBinding("b", func(b routing.Binding) bool { return strings.Contains(b.Problem, "shop was removed") })
	r.requireBodies("audit", "first second")
	r.run("route update b --adopt")
	r.settle("b")
	r.requireBodies("audit", "first second third")
}

func TestAChangeOfRightsNamesTheBindingsThatItStops(t *testing.T) {
	r, _ := startRouteRig(t, "audit")
	r.run("route exchange create orders --type fanout", "route bind exchange:orders audit --name anonymous")
	r.refuses("access enable", "binding anonymous")
	r.flags = r.asAdministrator()
	r.run("route unbind anonymous --yes")
	key := " --access-key shop --secret-key-file " + r.saved(r.ok("access user add shop --role service --pub audit"+r.flags))
	r.run("access rule set shop Exchange:orders --actions sub", "access enable --force")
	r.ok("route bind exchange:orders audit --name b" + key)

	r.run("access rule delete shop Topic:audit")
	r.until("access denied"+r.flags, "binding b")
	code, _, said := metaq(append(strings.Fields("access user remove shop --yes"+r.flags), "-s", r.server)...)
	require.Zero(t, code, said)
	require.Regexp(t, `(?s)route update b --adopt.*exchange:orders → audit.*user removed`, said)
	r.until("alarm list"+r.flags, "Binding b does not deliver")

	r.refuses("route publish orders --body kept", "dead-letter resend --group METAQ_BINDING_b")
	r.until("alarm list"+r.flags, "binding-dead-letters")
	r.until("route update b --adopt"+r.flags, "1 dead letter not delivered yet")
	r.run("dead-letter resend --group METAQ_BINDING_b --from earliest --yes")
	r.requireBodies("audit", "kept")
}

func TestALimitThatIsNearlyReachedRaisesAnAlarm(t *testing.T) {
	r, _ := startRouteRig(t, "a b c d e f g h", metaqtest.Setting("max-topics", "10"))
	r.run("group create billing") // with its retry topic
	r.until("alarm list", "The limit max-topics is used to 9 of 10")
}

func TestBindingsEndWithTheirTopics(t *testing.T) {
	r, s := startRouteRig(t, "orders audit")
	r.run("route bind orders audit --name b --paused")
	r.send("orders", "waiting")
	r.until("topic delete orders --dry-run", "messages that are not forwarded by binding b")
	for _, topic := range []string{"orders", "audit"} {
		r.run("topic delete --yes " + topic)
		s.CreateTopic(topic, 1)
		r.send("orders", "unbound")
		r.run("route bind orders audit --name b")
		r.send("orders", topic)
		r.settle("b")
		r.requireBodies("audit", topic)
	}
}

func TestMessagesThatRetentionTakesAreAnnouncedAndCounted(t *testing.T) {
	r, s := startRouteRig(t, "orders audit")
	r.run("topic update orders --attribute retention.time=10h", "route bind orders audit --name b --paused")
	r.send("orders", "a b c")
	r.awaitBinding("b", func(b routing.Binding) bool { return b.Lag == 3 && b.LagMillis > 0 })
	s.Advance(9 * time.Hour)
	r.until("alarm list", "binding-retention")
	require.Zero(t, r.awaitBinding("b", func(b routing.Binding) bool { return b.Lag == 3 }).Lost)
	s.Advance(2 * time.Hour)
	r.awaitBinding("b", func(b routing.Binding) bool { return b.Lost == 3 && b.Lag == 0 })
	r.run("route resume b")
	r.send("orders", "d")
	r.settle("b")
	r.requireBodies("audit", "d")
	require.Regexp(t, `Lost +3`, r.ok("route show b"))
}

func TestAFullDestinationDelaysOnlyItsOwnCopies(t *testing.T) {
	r, _ := startRouteRig(t, "orders slow closed fast")
	r.run("limit set topic slow --messages 1/m", "topic update closed --perm r",
		"route bind orders slow --name slow", "route bind orders closed --name closed", "route bind orders fast --name fast")
	r.run("message send -t orders --body x --count 200 --quiet")
	r.settle("fast")
	require.Less(t, len(r.stored("slow")), 200)
	r.awaitBinding("closed", func(b routing.Binding) bool { return b.State == routing.Waiting && b.Lag == 200 })
	r.run("limit remove topic slow", "topic update closed --perm rw")
	r.settle("slow", "closed")
	for _, topic := range []string{"slow", "closed", "fast"} {
		require.Len(t, r.stored(topic), 200, topic)
	}
}

func TestCopiesAreMadeOnceThroughChangesOfLeaderAndShape(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3)
	c.CreateTopic("orders", 2)
	c.CreateTopic("audit", 1)
	r := &routeRig{live: &live{t: t, server: c.Addr()}, stored: c.Messages}
	r.run("route bind orders audit --name b")
	sender, err := client.New(c.Addr())
	require.NoError(t, err)
	defer sender.Close()
	producer, err := sender.Producer()
	require.NoError(t, err)
	send := func(round int) {
		for i := range 60 {
			testcluster.Until(t, func() error {
				_, err := producer.Send(t.Context(), &client.Message{Topic: "orders", OrderKey: fmt.Sprint(i % 12), Body: fmt.Append(nil, round, i)})
				return err
			})
		}
	}
	for round, shard := range c.Shards() {
		send(round)
		r.until(fmt.Sprint("topic update audit --queues ", round+2), "audit")
		leader := c.Leader(shard)
		leader.Kill()
		leader.Restart()
		c.WaitHealthy()
	}
	r.settle("b")
	want, got := r.bodies("orders"), r.bodies("audit")
	require.GreaterOrEqual(t, len(want), 180)
	require.Equal(t, slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got)))
}

func TestTheGoClientPublishesToAnExchange(t *testing.T) {
	r, s := startRouteRig(t, "mail small")
	r.run("route exchange create events --type topic", "route bind exchange:events mail --pattern user.# --name mail",
		"route bind exchange:events small --pattern *.large", "limit set topic small --size 1KiB")
	c, err := client.New(s.Addr())
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)

	copies, err := p.Publish(t.Context(), "events", &client.Message{Tag: "user.created", Keys: []string{"k"}, Body: []byte{0, 255}})
	require.NoError(t, err)
	stored := r.stored("mail")[0]
	require.Equal(t, []any{1, "mail", stored.ID, "k", []byte{0, 255}}, []any{len(copies), copies[0].Binding, copies[0].Sent.ID, stored.Keys, stored.Body})
	copies, err = p.Publish(t.Context(), "events", &client.Message{Tag: "user.large", Body: make([]byte, 2000)})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.Equal(t, []int{2, 2, 0}, []int{len(copies), len(r.stored("mail")), len(r.stored("small"))})
	_, err = p.Publish(t.Context(), "events", &client.Message{Tag: "order"})
	require.ErrorIs(t, err, client.ErrUnrouted)
	_, err = p.Publish(t.Context(), "nothing", &client.Message{})
	require.ErrorContains(t, err, `no exchange "nothing"`)
}

func TestABindingGoesOnAfterTheRemovalOfADestinationShard(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "2"), metaqtest.Setting("shard-drain-time", "0"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 2)
	r := &routeRig{live: &live{t: t, server: c.Addr()}, stored: c.Messages}
	r.run("topic create orders --broker broker-a --queues 1", "topic create audit --broker broker-b --queues 1", "route bind orders audit --name b")
	r.send("orders", "copied")
	r.settle("b")
	r.run("route pause b", "topic resize audit --shards 2", "offset skip -g readers -t audit --create-group --yes")
	r.send("orders", "waiting")
	r.run("cluster rebalance --remove broker-b --yes")
	require.Eventually(t, func() bool { return len(c.Shards()) == 1 }, time.Minute, 50*time.Millisecond)
	r.run("route resume b", "route bind orders audit --name past --since earliest")
	r.settle("b", "past")
	r.requireBodies("audit", "waiting")
}
