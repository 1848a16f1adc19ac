package classic

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// failovers runs a scenario with each way in which a leader goes. fail does not wait for the next one.
func failovers(t *testing.T, scenario func(t *testing.T, c *trio, fail func())) {
	t.Parallel()
	for name, fail := range map[string]func(*trio){
		"killed":  func(c *trio) { c.leader().kill() },
		"cut off": func(c *trio) { c.leader().cut(true) },
		"frozen":  func(c *trio) { c.leader().frozen.Store(true); c.leader().cut(true) },
		"moved":   func(c *trio) { c.moveTo(c.follower()) },
	} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(t *testing.T, c *trio) { scenario(t, c, func() { synctest.Wait(); fail(c) }) })
		})
	}
}

func (c *trio) producer(o ...client.ProducerOption) *client.Producer {
	p, err := c.client().Producer(o...)
	require.NoError(c.t, err)
	return p
}

func (c *trio) send(p *client.Producer, body string, m client.Message) client.Sent {
	c.t.Helper()
	m.Topic, m.Body = cmp.Or(m.Topic, "T"), []byte(body)
	sent, err := p.Send(c.t.Context(), &m)
	require.NoError(c.t, err)
	return sent
}

func TestOffsetsSurviveAFailover(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		p := c.producer()
		puller, err := c.client().Puller("G", client.Subscribe("T", "*"), client.FromFirst(), client.ManualCommit())
		require.NoError(t, err)
		next := func(body string) {
			c.send(p, body, client.Message{})
			got, err := puller.Poll(t.Context(), 10)
			require.NoError(t, err)
			require.Len(t, got, 1)
			require.Equal(t, body, string(got[0].Body))
		}
		committed := func() int {
			at, err := c.leader().b.Offset(t.Context(), broker.ServerCaller(), &broker.OffsetRequest{Group: []byte("G"), Topic: []byte("T")})
			require.NoError(t, err)
			return int(at)
		}
		next("one")
		require.NoError(t, puller.Commit(t.Context()))
		next("two")
		fail()
		require.Equal(t, 1, committed())
		require.NoError(t, puller.Commit(t.Context()))
		require.Equal(t, 2, committed())
		next("three")
	})
}

func TestTimersSurviveAFailover(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		p := c.producer()
		c.send(p, "before", client.Message{Delay: time.Second})
		c.send(p, "during", client.Message{Delay: 2200 * time.Millisecond})
		c.send(p, "after", client.Message{Delay: 12 * time.Second})
		<-time.After(2 * time.Second)
		recalled := c.send(p, "recalled", client.Message{Delay: 10 * time.Second})
		fail()
		c.send(p, "never", client.Message{Delay: time.Hour})
		require.NoError(t, p.Recall(t.Context(), recalled.Handle))
		<-time.After(time.Second)
		require.Equal(t, []string{"before", "during"}, c.bodies("T"))
		<-time.After(11 * time.Second)
		require.Equal(t, []string{"before", "during", "after"}, c.bodies("T"))
	})
}

func TestTransactionsSurviveAFailover(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		undecided := sendOf("T", "checked")
		undecided.Ext.Set("f", "4")
		undecided.Ext.Set("i", "TRAN_MSG\x01true\x02PGROUP\x01P\x02UNIQ_KEY\x01AB12\x02")
		r := c.raw(c.leader())
		r.succeeds(r.later(undecided))
		r.Close()
		p := c.producer(client.ProducerGroup("P"), client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Commit }))
		_, err := p.SendInTransaction(t.Context(), &client.Message{Topic: "T", Body: []byte("committed")}, func(context.Context, string) error { fail(); return nil })
		require.NoError(t, err)
		require.Contains(t, c.bodies("T"), "committed")
		c.until("the other one is asked about", func() bool { return c.leader().b.Gauges().Transactions == 0 })
		require.ElementsMatch(t, []string{"committed", "checked"}, c.bodies("T"))
	})
}

func TestPoppedMessagesSurviveAFailover(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		p := c.producer()
		c.send(p, "done", client.Message{})
		c.send(p, "left", client.Message{})
		r, err := c.client().Receiver("G", client.Subscribe("T", "*"), client.FromFirst(), client.Invisible(15*time.Second))
		require.NoError(t, err)
		got, err := r.Receive(t.Context(), 2)
		require.NoError(t, err)
		require.Len(t, got, 2)
		popped := time.Now()
		fail()
		require.NoError(t, r.Ack(t.Context(), got[0]))
		got, err = r.Receive(t.Context(), 2)
		require.NoError(t, err)
		require.Len(t, got, 1)
		require.Equal(t, "left", string(got[0].Body))
		require.InDelta(t, 15, time.Since(popped).Seconds(), 1)
	})
}

func TestTopicsAndDedupWindowsSurviveAFailover(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		c.topic("Once", map[string]string{"dedup": "unique-key"})
		p, r := c.producer(), c.raw(c.follower())
		first := c.send(p, "one", client.Message{Topic: "Once"})
		r.ok(protocol.ReqDeleteTopicInBroker, "", "topic", "T")
		fail()
		c.send(p, "two", client.Message{Topic: "Once"})
		require.Equal(t, first.Offset, c.send(p, "one", client.Message{Topic: "Once", ID: first.ID}).Offset)
		require.Equal(t, []string{"one", "two"}, c.bodies("Once"))
		for _, n := range c.nodes {
			if n.reaches(n) {
				require.Contains(t, string(c.raw(n).ok(protocol.ReqGetRouteinfoByTopic, "", "topic", "Once").Body), c.leader().addr.String())
				require.EqualValues(t, protocol.RespTopicNotExist, (<-c.raw(n).later(command(protocol.ReqGetRouteinfoByTopic, "", "topic", "T"))).Code)
			}
		}
	})
}

func TestLocksSurviveAFailover(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		for _, n := range c.nodes {
			conf := broker.Defaults()
			conf.LockLease = 5 * time.Second
			n.b.Configure(conf)
		}
		r := c.raw(c.follower())
		require.True(t, r.locks("a"))
		fail()
		c.leader()
		require.False(t, r.locks("b"))
		require.True(t, r.locks("a"))
		<-time.After(6 * time.Second)
		require.True(t, r.locks("b"))
	})
}

func TestMembersAndWaitingPullsMoveOn(t *testing.T) {
	failovers(t, func(t *testing.T, c *trio, fail func()) {
		r := c.raw(c.follower()).join("a", "*")
		c.raw(c.follower()).join("idle", "*")
		c.raw(c.follower()).join("left", "*").ok(protocol.ReqUnregisterClient, "", "clientID", "left", "consumerGroup", "G")
		pull := r.later(longPoll())
		fail()
		c.send(c.producer(), "news", client.Message{})
		require.Contains(t, string(r.succeeds(pull).Body), "news")
		c.until("the members", func() bool { return slices.Equal(c.leader().b.Clients.MemberIDs("G"), []string{"a", "idle"}) })
	})
}

func TestTheGoClientPausesForOneElection(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		p := c.producer()
		c.send(p, "one", client.Message{})
		c.leader().kill()
		done := make(chan error, 1)
		p.SendAsync(t.Context(), &client.Message{Topic: "T", Body: []byte("two")}, func(_ client.Sent, err error) { done <- err })
		c.leader()
		elected := time.Now()
		require.NoError(t, <-done)
		require.Less(t, time.Since(elected), 300*time.Millisecond)
	})
}

func TestWhoLeadsAgainKnowsWhatHasChanged(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		first := c.leader()
		r := c.raw(first).join("a", "*")
		require.True(t, r.locks("a"))
		pull := r.later(longPoll())
		c.moveTo(c.follower())
		r.ok(protocol.ReqUnlockBatchMq, lockOf("a"))
		require.True(t, r.locks("b"))
		c.moveTo(first)
		require.False(t, r.locks("a"))
		r.ok(protocol.ReqUnlockBatchMq, lockOf("b"))
		require.True(t, r.locks("a"))
		r.succeeds(r.later(sendOf("T", "news")))
		require.Contains(t, string(r.succeeds(pull).Body), "news")

		c.raw(c.follower()).join("a", "*").ok(protocol.ReqUnregisterClient, "", "clientID", "a", "consumerGroup", "G")
		require.Empty(t, first.b.Clients.MemberIDs("G"), "it has left over its other connection too")
	})
}

func TestAFollowerPassesOnBothWays(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		r := c.raw(c.follower()).join("a", "*")
		require.EqualValues(t, protocol.ReqNotifyConsumerIdsChanged, <-r.asked)
		info := c.raw(c.follower()).ok(protocol.ReqGetConsumerRunningInfo, "", "consumerGroup", "G", "clientId", "a")
		require.Equal(t, "from the client", info.Remark)
		r.succeeds(r.later(sendOf("T", "one")))
		require.Equal(t, r.Local(), c.records("T")[0].BornHost)
		require.Equal(t, c.leader().addr, c.records("T")[0].StoreHost)
		r.Close()
		c.until("it is gone", func() bool { return c.leader().b.Clients.Size("G") == 0 })

		hasty, err := c.dial(t.Context(), "", c.follower().addr.String())
		require.NoError(t, err)
		hasty.Write(sendOf("T", "last words").AppendRequest(nil, 1, protocol.FlagOneway))
		hasty.Close()
		c.until("they are stored", func() bool { return len(c.bodies("T")) == 2 })
	})
}

// A leader that is deaf has sent its entries, so they are committed; those of one that is mute are replaced.
func TestSendsInFlightAreStoredOnceAndInOrder(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"deaf", "mute", "moved"} {
		t.Run(how, func(t *testing.T) {
			withTrio(t, func(t *testing.T, c *trio) {
				c.topic("U", nil)
				old := c.leader()
				clients := map[string]*rawClient{"T": c.raw(old), "U": c.raw(c.follower())}
				var want []string
				var answers []<-chan *protocol.Command
				send := func() {
					for range 20 {
						want = append(want, strconv.Itoa(len(want)))
						for topic, r := range clients {
							answers = append(answers, r.later(sendOf(topic, want[len(want)-1])))
						}
					}
				}
				send()
				synctest.Wait()
				old.deaf.Store(how == "deaf")
				old.mute.Store(how == "mute")
				send()
				if how == "moved" {
					require.NoError(t, old.b.Shard().MoveLead(0))
				}
				send()
				answers = append(answers, clients["T"].later(sendOf("New", "makes its topic")))
				c.until("another leader", func() bool { return c.leader() != old })
				send()
				old.cut(false)
				send()
				for _, a := range answers {
					clients["T"].succeeds(a)
				}
				require.Equal(t, want, c.bodies("T"))
				require.Equal(t, want, c.bodies("U"))
				require.Len(t, c.bodies("New"), 1)
				synctest.Wait()
				for _, n := range c.nodes {
					require.Zero(t, n.door.opts.Proxy.Memory.Stats().Reserved)
				}
			})
		})
	}
}

func TestAMinoritySaysThatItCannotServe(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		r := c.raw(old).join("a", "*")
		require.True(t, r.locks("a"))
		require.NoError(t, c.follower().b.Ready())
		old.cut(true)
		answers := []<-chan *protocol.Command{r.later(longPoll()), r.later(command(protocol.ReqLockBatchMq, lockOf("a")))}
		_, _, err := old.b.Pull(t.Context(), broker.ServerCaller(), everything("T", time.Minute))
		require.ErrorIs(t, err, refusal.ErrFollower)
		_, err = old.b.Bound(t.Context(), broker.ServerCaller(), "T", 0, true)
		require.ErrorIs(t, err, refusal.ErrFollower)
		routes := c.raw(old)
		for _, answer := range append(answers, r.later(sendOf("T", "no")), routes.later(command(protocol.ReqGetRouteinfoByTopic, "", "topic", "T"))) {
			a := <-answer
			require.EqualValues(t, protocol.RespServiceNotAvailable, a.Code)
			require.True(t, strings.HasPrefix(a.Remark, protocol.RemarkNoLeader), a.Remark)
			a.Remark = ""
			require.Equal(t, protocol.DetailNoLeader, a.Detail())
		}
		require.ErrorIs(t, old.b.Ready(), refusal.ErrNoLeader)
		<-time.After(3 * time.Second)
		require.Error(t, routes.Err(), "so that it tries another name server")
		old.cut(false)
		r.succeeds(r.later(sendOf("T", "yes")))
		require.Equal(t, []string{"yes"}, c.bodies("T"))
	})
}

func TestRequestsThatWaitForALeaderAreBounded(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		n := c.follower()
		maxAllKept := n.door.opts.Proxy.Memory.CapacityForCopies()
		n.door.opts.Proxy.Memory.CountCopies(maxAllKept)
		r := c.raw(n)
		n.cut(true)
		var answers []<-chan *protocol.Command
		for range 100 {
			answers = append(answers, r.later(sendOf("T", strings.Repeat("x", 2000))))
		}
		synctest.Wait()
		const minKept = 64 << 10 // a connection may always keep this much
		require.InDelta(t, maxAllKept+minKept, n.door.opts.Proxy.Memory.Stats().Reserved, 10_000)
		n.cut(false)
		for _, a := range answers {
			r.succeeds(a)
		}
		require.Len(t, c.bodies("T"), 100)
	})
}

func TestFollowersFreeWhatTheLeaderGivesUp(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		r := c.raw(c.leader())
		for range 12 {
			r.succeeds(r.later(sendOf("T", strings.Repeat("x", 200<<10))))
		}
		conf := broker.Defaults()
		conf.RetentionBytes = 1 << 20
		c.leader().b.Configure(conf)
		for _, n := range c.nodes {
			c.until("segments are deleted", func() bool { return n.b.Shard().Log().Start() > 0 })
		}
		c.moveTo(c.follower())
		c.until("queues are trimmed", func() bool {
			low, err := c.leader().b.Bound(t.Context(), broker.ServerCaller(), "T", 0, false)
			return err == nil && low > 0
		})
	})
}

func TestTheStartOfAQueueDoesNotMoveBackUnderANewLeader(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.topic("T", nil)
		r := c.raw(c.leader())
		r.succeeds(r.later(sendOf("T", "expired")))
		r.succeeds(r.later(sendOf("T", "kept")))
		var drop shard.Batch
		drop.Command(&entry.DropLog{Before: c.records("T")[1].Position})
		require.NoError(t, c.leader().b.Shard().Do(t.Context(), &drop))
		c.moveTo(c.follower())
		require.Equal(t, "1", r.ok(protocol.ReqGetMinOffset, "", "topic", "T", "queueId", "0").Ext.Text("offset"))
	})
}
