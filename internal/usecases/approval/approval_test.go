package approval

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/message"
)

func person(name string, role broker.Role) *broker.Caller {
	at := netip.MustParseAddrPort("127.0.0.1:1")
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic, User: name, Role: role, Addr: at}, Host: at}
}

var root, ada, bob = person("root", broker.Administrator), person("ada", broker.Developer), person("bob", broker.Developer)

type rig struct {
	*Service
	t    *testing.T
	days atomic.Int64
}

func newRig(t *testing.T) (*rig, context.Context) {
	r, start := &rig{t: t}, time.Now().UTC()
	b, _, err := broker.Open(broker.Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: broker.Defaults(),
		Now: func() time.Time { return start.AddDate(0, 0, int(r.days.Load())) },
	})
	require.NoError(t, err)
	ended := make(chan error)
	go func() { ended <- b.Run(t.Context()) }()
	t.Cleanup(func() { <-ended; require.NoError(t, b.Close()) })
	r.Service = New(Options{Broker: b, Access: access.New(b, access.Options{}), Producers: func(context.Context) ([]string, error) { return []string{"old"}, nil }})
	return r, t.Context()
}

func (r *rig) set(e Environment) {
	_, err := r.SetEnvironment(r.t.Context(), root, e)
	require.NoError(r.t, err)
}

func (r *rig) pass(days int64) {
	r.days.Add(days)
	require.NoError(r.t, r.b.ClockSet(r.t.Context()))
	require.NoError(r.t, r.Sweep(r.t.Context()))
}

func (r *rig) is(want State) func(Application, error) Application {
	return func(a Application, err error) Application {
		r.t.Helper()
		require.NoError(r.t, err)
		require.Equal(r.t, want, a.State)
		return a
	}
}

func (r *rig) refused(text string) func(any, error) {
	return func(_ any, err error) {
		r.t.Helper()
		require.ErrorContains(r.t, err, text)
	}
}

func (r *rig) send(producer, topic string) error {
	_, err := r.b.Send(r.t.Context(), person("", ""), &sending.Request{
		Producer: []byte(producer), Topic: []byte(topic), DefaultTopic: []byte(message.TopicAutoCreate), Body: []byte("x"),
	})
	return err
}

func (r *rig) pop(group, topic string) error {
	_, err := r.b.Receive(r.t.Context(), person("", ""), &popping.Request{Group: []byte(group), Topic: []byte(topic), QueueID: -1, Max: 1, Invisible: 60_000})
	return err
}

func request(kind Kind, name string, rate int64) Request {
	return Request{Kind: kind, Name: name, Purpose: "a test", Rate: rate}
}

func TestAControlledEnvironmentAdmitsWhatIsApprovedOrWasThere(t *testing.T) {
	r, ctx := newRig(t)
	require.NoError(t, r.send("old", "old"))
	require.NoError(t, r.pop("old", "old"))
	r.set(Environment{Name: "production", Mode: Controlled, URL: "https://mq.example.com/"})
	require.NoError(t, r.send("old", "old"))
	require.NoError(t, r.pop("old", "old"))
	unowned, _, _ := r.Unowned(ada, Query{})
	require.Equal(t, []Resource{{Kind: Group, Name: "old"}, {Kind: Producer, Name: "old"}, {Kind: Topic, Name: "old"}}, unowned)

	_, _, pulled := r.b.Pull(ctx, person("", ""), &pulling.Request{Group: []byte("new"), Topic: []byte("old")})
	for kind, errs := range map[Kind][]error{
		Topic:    {r.send("old", "new"), r.b.Admin(root).PutTopic(ctx, entry.Topic{Name: "new", ReadQueues: 1, WriteQueues: 1})},
		Producer: {r.send("new", "old")},
		Group: {
			pulled, r.pop("new", "old"), r.send("old", "%RETRY%new"), r.send("old", "%DLQ%new"), r.b.Admin(root).PutGroup(ctx, entry.DefaultGroup("new")),
			r.b.Registry.EnsureGroups(ctx, []string{"new"}),
		},
	} {
		for _, err := range errs {
			require.ErrorContains(t, err, "https://mq.example.com/console/applications/new?kind="+string(kind)+"&name=new")
		}
		r.is(Approved)(r.Apply(ctx, ada, request(kind, "new", 1)))
	}
	send, pop := func() error { return r.send("new", "new") }, func() error { return r.pop("new", "new") }
	for kind, use := range map[Kind]func() error{Topic: send, Producer: send, Group: pop} {
		require.NoError(t, use())
		r.is(Ended)(r.End(ctx, ada, kind, "new"))
		require.ErrorContains(t, use(), "metaq application renew "+string(kind))
		r.is(Approved)(r.Renew(ctx, ada, kind, "new"))
		require.NoError(t, use())
	}
	r.set(Environment{Mode: Open})
	require.NoError(t, r.send("any", "any"))
}

func TestRulesRefuseOrAskAReviewer(t *testing.T) {
	r, ctx := newRig(t)
	r.set(Environment{Mode: Controlled, Rules: []Rule{
		{Name: "team-prefix", Check: "name", Kind: Topic, Pattern: "shop-.*|pay", Otherwise: refuse}, {Check: "retention-hours", Max: 24, Otherwise: refuse},
		{Check: "quota", Max: 1}, {Check: "broadcast-cost", Max: 1000}, {Check: "owner-exists", Otherwise: refuse},
	}})
	topic := request(Topic, "payroll", 1)
	r.refused("rule team-prefix: the name is payroll; what passes: a name that matches shop-.*|pay; and by rule retention-hours")(r.Apply(ctx, ada, topic))
	topic.Name, topic.RetentionHours, topic.Queues = "pay", 24, 3
	r.is(Approved)(r.Apply(ctx, ada, topic))
	made, _ := r.b.Topic("pay")
	require.Equal(t, entry.Topic{Name: "pay", ID: made.ID, ReadQueues: 3, WriteQueues: 3, Perm: 6, Attributes: map[string]string{"retention.time": "24h"}}, made)
	topic.Name = "shop-2"
	require.Equal(t, "quota", r.is(Pending)(r.Apply(ctx, ada, topic)).Findings[0].Rule)
	r.is(Rejected)(r.Reject(ctx, root, Topic, "shop-2", Verdict{Comment: "one is enough"}))
	require.Error(t, r.send("old", "shop-2"))

	group := request(Group, "caches", 100)
	group.Members = 11
	r.is(Approved)(r.Apply(ctx, ada, group))
	group.Broadcast = true
	require.Contains(t, r.is(Pending)(r.Apply(ctx, ada, group)).Findings[0].Problem, "1100 broadcast")
	require.NoError(t, r.pop("caches", "pay"), "what was approved stays so")
	require.False(t, r.is(Approved)(r.Reject(ctx, root, Group, "caches", Verdict{})).Broadcast)
	r.is(Pending)(r.Apply(ctx, ada, group))
	r.refused("needs the role operator")(r.Approve(ctx, ada, Group, "caches", Verdict{}))
	before, _ := r.b.Group("caches")
	r.is(Approved)(r.Approve(ctx, root, Group, "caches", Verdict{}))
	after, _ := r.b.Group("caches")
	require.Equal(t, []bool{false, true}, []bool{before.BroadcastEnable, after.BroadcastEnable})

	first, next, _ := r.List(ada, Query{State: Approved, Limit: 1})
	second, end, _ := r.List(ada, Query{State: Approved, Limit: 1, Cursor: next})
	require.Equal(t, []string{"caches", "pay", ""}, []string{first[0].Name, second[0].Name, end})

	_, err := r.opts.Access.Init(ctx, root, "root")
	require.NoError(t, err)
	r.refused("nobody is no active user")(r.Transfer(ctx, ada, Topic, "pay", "nobody"))
}

func TestOnlyOwnersAndOperatorsChangeAnApplication(t *testing.T) {
	r, ctx := newRig(t)
	r.is(Approved)(r.Apply(ctx, ada, request(Topic, "T", 1)))
	r.refused("belongs to ada")(r.Adopt(ctx, bob, request(Topic, "T", 1)))
	r.refused("belongs to ada")(r.Transfer(ctx, bob, Topic, "T", "bob"))
	r.is(Approved)(r.Transfer(ctx, ada, Topic, "T", "Bob"))
	require.Equal(t, "bob", r.Owner(Topic, "T"))
	r.refused("belongs to bob")(r.End(ctx, ada, Topic, "T"))
	r.is(Ended)(r.End(ctx, root, Topic, "T"))
	r.is(Pending)(r.Renew(ctx, bob, Topic, "T"))
	r.is(Pending)(r.Adopt(ctx, bob, request(Topic, "T", 1)))
	r.set(Environment{Mode: Open})
	require.NoError(t, r.send("P", "used"))
	r.set(Environment{Mode: Controlled})
	r.is(Pending)(r.Adopt(ctx, bob, request(Topic, "used", 1)))
	r.is(Ended)(r.End(ctx, bob, Topic, "used"))
	r.is(Pending)(r.Renew(ctx, bob, Topic, "used"))
	r.is(Approved)(r.Apply(ctx, bob, request(Topic, "new", 1)))
	r.is(Approved)(r.Apply(ctx, bob, request(Topic, "new", 2)))
	r.refused("needs the role administrator")(r.SetEnvironment(ctx, bob, Environment{Mode: Open}))
}

func TestWhatNobodyAdoptsExpiresAfterAFullWarning(t *testing.T) {
	r, ctx := newRig(t)
	system := append(r.names(Topic), r.names(Group)...)
	for _, name := range []string{"kept", "forgotten"} {
		require.NoError(t, r.send("P", name))
	}
	require.NoError(t, r.pop("G", "kept"))
	r.set(Environment{Mode: Trial})
	r.pass(22)
	require.Empty(t, r.Expiring())
	r.pass(100) // the server was off
	r.pass(6)
	require.Len(t, r.Expiring(), 3)
	r.refused("adopt it")(r.Apply(ctx, ada, request(Topic, "kept", 1)))
	r.is(Approved)(r.Adopt(ctx, ada, request(Topic, "kept", 1)))
	r.pass(1)
	require.Empty(t, r.Expiring())
	require.ElementsMatch(t, append(system, "kept"), append(r.names(Topic), r.names(Group)...))
	events, _, _ := r.b.Audit.List(audit.Query{Kind: "topic", Name: "forgotten"})
	require.Equal(t, []string{"delete", "expire"}, []string{events[0].Action, events[1].Action})

	require.NoError(t, r.send("P", "late"))
	r.pass(0)
	r.pass(25)
	r.set(Environment{Mode: Open})
	r.pass(100)
	require.True(t, r.exists(Topic, "late"))
}

func TestAnApprovalEndsUnlessItIsRenewed(t *testing.T) {
	r, ctx := newRig(t)
	r.set(Environment{Mode: Controlled, TermDays: 30})
	a := r.is(Approved)(r.Apply(ctx, ada, request(Topic, "T", 1)))
	r.pass(23)
	require.Equal(t, []Resource{{Topic, "T", "ada", a.Expires}}, r.Expiring())
	r.is(Approved)(r.Renew(ctx, ada, Topic, "T"))
	require.Empty(t, r.Expiring())
	r.pass(23)
	require.NoError(t, r.send("old", "T"))
	r.pass(7)
	r.pass(closedDays + 1)
	require.ErrorContains(t, r.send("old", "T"), "no longer approved")
	require.NoError(t, r.b.Admin(root).DeleteTopic(ctx, "T"))
	r.pass(0)
	r.refused("no application")(r.Get(ada, Topic, "T"))
}

func TestBadInputIsRefusedWithItsCause(t *testing.T) {
	r, ctx := newRig(t)
	for want, change := range map[string]func(*Request){
		"kind is": func(q *Request) { q.Kind = "queue" }, "character": func(q *Request) { q.Name = "a/b" }, "belongs to the server": func(q *Request) { q.Name = "%DLQ%G" },
		"purpose is missing": func(q *Request) { q.Purpose = " " }, "control characters": func(q *Request) { q.Purpose = "\x1b[2J" },
		"rate is": func(q *Request) { q.Rate = 1 << 62 }, "members is": func(q *Request) { q.Members = -1 }, "retention_hours is": func(q *Request) { q.RetentionHours = 1 << 40 },
	} {
		q := request(Topic, "T", 1)
		change(&q)
		r.refused(want)(r.Apply(ctx, ada, q))
	}
	for want, rule := range map[string]Rule{
		"possible are": {Check: "size"}, "needs a max": {Check: "rate"}, "needs a pattern": {Check: "name"}, "missing closing": {Check: "name", Pattern: "[a"},
		"typographic": {Check: "name", Pattern: "“a”"}, "only for the kind topic": {Check: "queues", Kind: Group, Max: 1},
	} {
		r.refused(want)(r.SetEnvironment(ctx, root, Environment{Mode: Open, Rules: []Rule{rule}}))
	}
	r.refused("url is not")(r.SetEnvironment(ctx, root, Environment{Mode: Open, URL: "javascript:x"}))
	r.set(Environment{Mode: Open, Rules: []Rule{}})
	require.Empty(t, r.Environment().Rules)
}
