package broker

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

// fifoRig is a broker with the topic T of one queue, and the group G that retries twice. A message is named by its body, such as a1: the first
// letter is its message group ("-": none) and the rest is its tag.
type fifoRig struct {
	*keeping
	caller *Caller
	last   map[string]Delivery // by body
}

func newFIFO(t *testing.T) *fifoRig {
	f := &fifoRig{newKeeping(t), tester, map[string]Delivery{}}
	t.Cleanup(func() { require.NoError(t, f.b.Close()) })
	g := entry.DefaultGroup("G")
	g.Orderly, g.RetryMaxTimes = true, 2
	require.NoError(t, f.b.Admin(tester).PutGroup(t.Context(), g))
	return f
}

func (f *fifoRig) produce(bodies string) {
	for body := range strings.FieldsSeq(bodies) {
		r := benchSend()
		r.Body, r.Properties = []byte(body), message.AppendProperty(nil, message.PropertyTags, body[1:])
		if body[0] != '-' {
			r.Properties = message.AppendProperty(r.Properties, message.PropertyShardingKey, body[:1])
		}
		f.b.mustSend(f.t, &r)
	}
}

type fifoOption func(*popping.Request)

func push(r *popping.Request)      { r.Renew = true }
func unordered(r *popping.Request) { r.ByMessageGroup = false }

func atMost(n int32) fifoOption { return func(r *popping.Request) { r.Max = n } }

func attemptID(id string) fifoOption { return func(r *popping.Request) { r.Attempt = []byte(id) } }

func tags(expression string) fifoOption {
	return func(r *popping.Request) { r.Expression = []byte(expression) }
}

func fifoRequest(options ...fifoOption) *popping.Request {
	r := &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: hour, ByMessageGroup: true}
	for _, o := range options {
		o(r)
	}
	return r
}

// expect receives, and requires these bodies, each with an apostrophe for each earlier attempt.
func (f *fifoRig) expect(want string, options ...fifoOption) {
	f.t.Helper()
	for {
		got, err := f.b.Receive(f.t.Context(), f.caller, fifoRequest(options...))
		require.NoError(f.t, err)
		if len(got.Messages) > 0 || !got.More {
			require.Equal(f.t, want, f.note(got))
			return
		}
	}
}

func (f *fifoRig) note(got Received) string {
	var bodies []string
	for _, d := range got.Messages {
		f.last[string(d.Record.Body)] = d
		bodies = append(bodies, string(d.Record.Body)+strings.Repeat("'", int(d.Attempts)))
	}
	return strings.Join(bodies, " ")
}

func (f *fifoRig) ack(bodies string) {
	f.t.Helper()
	for body := range strings.FieldsSeq(bodies) {
		require.NoError(f.t, f.b.Ack(f.t.Context(), tester, f.last[body].Receipt))
	}
}

// expire lets the invisible time of expect pass.
func (f *fifoRig) expire() {
	f.now.Add(hour + 1000)
	f.b.store.Clock.Set()
	require.NoError(f.t, f.b.popping.Tend(f.t.Context()))
}

// wait returns when a receive waits; answer waits for its end.
func (f *fifoRig) wait(options ...fifoOption) (answer func() Received) {
	r, ended := fifoRequest(options...), make(chan error, 1)
	r.Wait = time.Minute
	var got Received
	go func() {
		var err error
		got, err = f.b.Receive(f.t.Context(), tester, r)
		ended <- err
	}()
	require.Eventually(f.t, func() bool { return f.b.polls.Len() == 1 }, time.Minute, time.Millisecond)
	return func() Received {
		require.NoError(f.t, <-ended)
		return got
	}
}

func (f *fifoRig) backlog() admin.Backlog { return f.b.Admin(tester).Backlog("G", "T")[0] }

// restart cuts the power after everything is on the disk.
func (f *fifoRig) restart(rng *rand.Rand) {
	require.NoError(f.t, f.b.Admin(tester).AuditExternalChange(f.t.Context(), "test", "synced"))
	f.crash(rng)
}

func TestAFailingMessageHoldsUpOnlyItsMessageGroup(t *testing.T) {
	f, rng := newFIFO(t), rand.New(rand.NewPCG(1, 1))
	f.produce("a1 b1 a2 -1 b2 -2")
	f.expect("a1 a2", push)
	f.expect("b1", atMost(1))
	f.produce("a3 c1")
	f.expect("-1 -2 c1")
	f.expect("")
	f.ack("b1 -2 -1 c1")
	f.expect("b2")
	f.ack("b2")
	first := f.last["a1"].Receipt
	for _, again := range []string{"a1'", "a1''"} {
		f.expire()
		f.restart(rng)
		require.Equal(t, refusal.BadReceipt, refusal.Of(f.b.Ack(t.Context(), tester, first)).Reason)
		f.expect(again)
		f.b.store.Shard.CheckpointNow()
		f.restart(rng)
		f.expect("")
	}
	f.expire()
	require.EqualValues(t, 1, f.b.end(message.DLQTopic("G"), 0))
	f.expect("a2'")
	f.ack("a2")
	f.expect("a3")
	f.ack("a3")
	require.Zero(t, f.backlog().Messages)
	_, retried := f.b.Topic(message.PopRetryTopicV2("G", "T"))
	require.False(t, retried)
}

func TestTheLeaderKnowsThatAGRPCReceiveIsForAFIFOGroup(t *testing.T) {
	f := newFIFO(t)
	f.caller = ServerCaller()
	f.caller.Protocol = admission.GRPC
	f.produce("a1 a2 b1")
	f.expect("a1", atMost(1))
	f.expect("b1", unordered)
}

func TestAMessageGroupWaitsForAllOfItsLeases(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1 a2 a3")
	f.expect("a1 a2", atMost(2), attemptID("x"))
	f.now.Add(5)
	_, err := f.b.ChangeInvisible(t.Context(), tester, f.last["a2"].Receipt, 3*time.Hour)
	require.NoError(t, err)
	f.expire()
	f.expect("")
	f.expect("", attemptID("x")) // a2 would overtake a1
	f.ack("a2")                  // by its first receipt
	f.expect("a1'")
}

func TestMessagesOfAMessageGroupAreRenewedAndGivenBack(t *testing.T) {
	f, ctx := newFIFO(t), t.Context()
	f.produce("a1 a2 a3")
	f.expect("a1 a2 a3", push)
	all := []popping.Receipt{f.last["a1"].Receipt, f.last["a2"].Receipt, f.last["a3"].Receipt}
	f.b.store.Shard.CheckpointNow()
	f.restart(rand.New(rand.NewPCG(1, 1)))
	running, err := f.b.Renew(ctx, tester, all, 2*time.Hour)
	require.NoError(t, err)
	require.Equal(t, []bool{true, true, true}, running)
	f.expire()
	f.expect("")
	require.NoError(t, f.b.DeadLetter(ctx, tester, all[0]))
	require.NoError(t, f.b.Release(ctx, tester, all...))
	f.expect("a2 a3", push)
	f.ack("a3")
	_, err = f.b.Postpone(ctx, tester, f.last["a2"].Receipt, time.Minute)
	require.NoError(t, err)
	f.expect("")
	f.expire()
	f.expect("a2")
	require.EqualValues(t, 1, f.b.end(message.DLQTopic("G"), 0))
}

func TestC135TheSameAttemptIDGetsTheSameMessages(t *testing.T) {
	f := newFIFO(t)
	f.expect("", push, attemptID("x"))
	f.produce("a1 b1 a2 c1")
	f.expect("a1 a2", push, attemptID("x"))
	lost := f.last["a1"].Receipt

	// Another request is on its way to the log, and its own repeat has to wait for it.
	p, done := f.b.testPass(), make(chan struct{})
	var other *popping.Popped
	p.Begin(&shard.Batch{Done: func(b *shard.Batch) {
		f.b.popping.CompleteBatch(b, []*popping.Popped{other}, nil)
		close(done)
	}})
	other, err := p.pop.Pop(p.b.admittedRead(), fifoRequest(push, attemptID("y")))
	batch := p.finish()
	require.NoError(t, err)
	f.expect("a1 a2", push, attemptID("x"))
	answer := f.wait(push, attemptID("y"))
	f.b.Shard().Submit(batch)
	<-done
	require.Equal(t, "b1", f.note(answer()))

	require.Equal(t, refusal.BadReceipt, refusal.Of(f.b.Ack(t.Context(), tester, lost)).Reason)
	f.b.store.Shard.CheckpointNow()
	f.restart(rand.New(rand.NewPCG(1, 1)))
	f.expect("a1 a2", push, attemptID("x"))
	f.expect("", attemptID("z"), func(r *popping.Request) { r.RepeatOnly = true })
	f.ack("a1 a2")
	f.expect("c1", push, attemptID("x"))
}

func TestReceivesByMessageGroupAreWoken(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1 a2 a3")
	f.expect("a1", atMost(1))
	answer := f.wait(atMost(1))
	f.ack("a1")
	require.Equal(t, "a2", f.note(answer()))
	answer = f.wait()
	f.expire()
	require.Equal(t, "a2'", f.note(answer()))
	answer = f.wait(func(r *popping.Request) { r.Only = popping.Ask })
	f.ack("a2")
	require.True(t, answer().More)
	f.expect("a3")
	answer = f.wait()
	f.produce("b1")
	require.Equal(t, "b1", f.note(answer()))
}

func TestReadAheadEndsAtMaxPopped(t *testing.T) {
	f := newFIFO(t)
	conf := *f.b.Config()
	conf.MaxPopped = 300
	f.b.Configure(conf)
	f.produce(strings.Repeat("a1 ", 299) + "b1 c1")
	f.expect("a1", atMost(1))
	f.expect("b1")
	f.expect("")
	require.Equal(t, 298, f.b.Gauges().Queued)
	answer := f.wait()
	f.ack("b1")
	require.Equal(t, "c1", f.note(answer()))
}

func TestWaitingMessagesFollowTheFilter(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1 a2 a3 a4 b5")
	f.expect("a1", tags("1||2||3"), atMost(1))
	f.ack("a1")
	f.expect("", tags("7"), unordered, func(r *popping.Request) { r.Only = popping.Peek })
	f.produce("a6")
	f.expect("a3 a6", tags("3||6"))
	f.ack("a3 a6")
	require.Zero(t, f.backlog().Messages)
}

func TestWaitingMessagesAreLeftToTheMemberThatWantsThem(t *testing.T) {
	f, members := newFIFO(t), map[string]*Caller{}
	for _, tag := range []string{"1", "2"} {
		members[tag] = &Caller{Identity: tester.Identity, Host: tester.Host, Peer: quiet{}}
		c := &clients.Consumer{Group: "G", Model: clients.Clustering, Subscriptions: []clients.Subscription{{Topic: "T", Type: "TAG", Expression: tag}}}
		require.NoError(t, f.b.Heartbeat(t.Context(), members[tag], &clients.Heartbeat{ClientID: tag, Consumers: []*clients.Consumer{c}}))
	}
	receive := func(tag, want string) {
		t.Helper()
		f.caller = members[tag]
		f.expect(want, tags(tag))
	}
	f.produce("a1 a2 b1")
	receive("1", "a1")
	receive("2", "")
	f.ack("a1")
	receive("1", "b1")
	receive("2", "a2")
}

func TestWaitingMessagesOutliveRetention(t *testing.T) {
	f, rng := newFIFO(t), rand.New(rand.NewPCG(2, 2))
	f.produce("a1 a2")
	f.expect("a1", atMost(1))
	second := f.last["a1"].Record.Position
	for range 15 {
		f.send(100_000, "TAGS\x01big\x02")
	}
	f.drop()
	require.Greater(t, f.b.store.Shard.Log().Start(), second)
	f.restart(rng)
	f.expire()
	for _, body := range []string{"a1'", "a2"} {
		f.expect(body, tags("1||2"), atMost(1))
		f.ack(body[:2])
	}
	f.b.store.Shard.CheckpointNow()
	_, err := f.b.store.Shard.ReadKept(nil, f.last["a2"].Record.Position)
	require.Error(t, err, "what is not needed any more is gone")
}

func TestMessageGroupsAreReadFromTheDisk(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1 b1 a2")
	for i := range 15 {
		f.send(100_000, fmt.Sprintf("%s\x01a\x02", message.PropertyShardingKey)+fmt.Sprintf("N\x01%d\x02", i))
	}
	f.produce("c1")
	f.b.store.Shard.CheckpointNow()
	f.restart(rand.New(rand.NewPCG(3, 3)))
	f.expect("a1 a2", push, atMost(2))
	f.expect("b1", push)
	f.expect("c1", push)
	f.expect("")
}

func TestNothingIsLeftBehindWhenAGroupChangesItsKind(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1")
	f.expect("a1", unordered)
	f.expire()
	f.produce("b1 b2 b3 b4")
	f.expect("a1'", atMost(1)) // from the retry topic
	f.expect("b1", atMost(1))
	f.ack("a1 b1")
	f.expect("b2", unordered, atMost(1))
	f.ack("b2")
	require.NoError(t, f.b.popping.SetPopMode(t.Context(), &entry.PopMode{Group: "G", Topic: "T"}))
	f.expire()
	require.Equal(t, 2, f.b.Gauges().Queued, "nobody pulls yet")
	c := &clients.Consumer{Group: "G", Type: "CONSUME_PASSIVELY", Model: clients.Clustering, Subscriptions: []clients.Subscription{{Topic: "T"}}}
	require.NoError(t, f.b.Heartbeat(t.Context(), &Caller{Identity: Identity{Protocol: admission.Classic}, Peer: quiet{}}, &clients.Heartbeat{ClientID: "puller", Consumers: []*clients.Consumer{c}}))
	f.expire()
	require.EqualValues(t, 2, f.b.end(message.RetryTopic("G"), 0), "b3 and b4, for the members that pull")
	require.Zero(t, f.backlog().Messages)
}

func TestReceivesByMessageGroupWaitForTheDataFormat(t *testing.T) {
	var upgraded bool
	var raised int
	b, _, err := Open(Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults(),
		Raise: func(format int) error {
			if format == 8 && !upgraded {
				return shard.ErrOlderMember
			}
			raised = format
			return nil
		},
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	require.NoError(t, b.store.Do(t.Context(), storetest.Topic("T"), storetest.Group("G")))
	f := &fifoRig{&keeping{t: t, b: b}, tester, map[string]Delivery{}}
	f.produce("a1 a2")
	_, err = b.Receive(t.Context(), tester, fifoRequest())
	require.ErrorContains(t, err, "older release")
	f.expect("a1", unordered, atMost(1))
	require.Less(t, raised, 8)
	upgraded = true
	f.expect("a2")
	require.Equal(t, 8, raised)
}

func TestAdministrationSeesWaitingMessages(t *testing.T) {
	f := newFIFO(t)
	a := f.b.Admin(tester)
	begin := func() {
		f.produce("a1 a2 a3")
		f.expect("a1", atMost(1))
		require.Equal(t, 2, f.b.Gauges().Queued)
	}
	begin()
	require.Equal(t, admin.Backlog{Max: 3, Offset: 3, Resume: 1, Messages: 3, Given: 1}, f.backlog())
	progress, err := a.Progress(t.Context(), "G", nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, progress[0].Pulled)
	rec := f.last["a1"].Record
	require.True(t, a.IsLeased("G", &rec) && !a.WaitsInMessageGroup("G", &rec))
	rec.QueueOffset++
	require.True(t, !a.IsLeased("G", &rec) && a.WaitsInMessageGroup("G", &rec))
	_, err = a.CloneOffsets(t.Context(), &admin.CloneRequest{From: "G", To: "H"})
	require.NoError(t, err)
	require.EqualValues(t, 1, a.Backlog("H", "T")[0].Offset)

	_, err = a.ResetGroup(t.Context(), &admin.ResetRequest{Group: "G", Topic: "T", Offsets: []entry.QueueAt{{Offset: 2}}, Force: true})
	require.NoError(t, err)
	f.expect("a3")
	f.ack("a3")
	begin()
	require.NoError(t, a.DeleteTopic(t.Context(), "T"))
	require.Zero(t, f.b.Gauges().Queued+f.b.Gauges().Popped)
	require.NoError(t, a.PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	begin()
	require.NoError(t, a.DeleteGroup(t.Context(), "G", true))
	require.Zero(t, f.b.Gauges().Queued+f.b.Gauges().Popped)
}

// While a reset binds, the log ignores commits. So a pop that passes over messages has to end the reset.
func TestAPopThatFindsNothingAfterAResetGoesOn(t *testing.T) {
	for _, byMessageGroup := range []bool{false, true} {
		k := newKeeping(t)
		receive := func() int {
			got, err := k.b.Receive(t.Context(), tester, &popping.Request{
				Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: 1000, Expression: []byte("wanted"), ByMessageGroup: byMessageGroup,
			})
			require.NoError(t, err)
			return len(got.Messages)
		}
		k.send(10, "TAGS\x01other\x02")
		require.Zero(t, receive())
		require.NoError(t, k.b.store.Do(t.Context(), &entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{}}, Pending: true}))
		require.Zero(t, receive())
		k.send(10, "TAGS\x01wanted\x02")
		require.Equal(t, 1, receive())
		require.NoError(t, k.b.Close())
	}
}
