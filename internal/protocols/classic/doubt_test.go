package classic

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// sendWith is a send with other fields; "=" and ";" stand for the separators of properties.
func sendWith(topic, body, props string, fields ...string) *protocol.Command {
	cmd := sendOf(topic, body)
	cmd.Ext.Set("i", separators.Replace(props))
	for pair := range slices.Chunk(fields, 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	return cmd
}

var separators = strings.NewReplacer("=", "\x01", ";", "\x02")

// batchOf has members of the form "body" or "body:properties".
func batchOf(topic string, members ...string) *protocol.Command {
	var all []byte
	for _, m := range members {
		body, props, _ := strings.Cut(m, ":")
		all = message.AppendBatchMember(all, 0, []byte(body), []byte(separators.Replace(props)))
	}
	return sendWith(topic, string(all), "UNIQ_KEY=B1;", "m", "true")
}

// acrossQueues is a merged batch whose members name their queues.
func acrossQueues(topic, queues string, members ...string) *protocol.Command {
	cmd := batchOf(topic, members...)
	cmd.Encoding = protocol.Binary
	cmd.Ext.SetInt("e", protocol.NoQueue)
	cmd.Ext.Set(protocol.FieldMerge, "true")
	cmd.Ext.Set(protocol.FieldQueues, queues)
	return cmd
}

// flight is sends of one connection that are not answered yet.
type flight struct {
	r       *rawClient
	answers []<-chan *protocol.Command
}

func (f *flight) send(all ...*protocol.Command) {
	for _, cmd := range all {
		f.answers = append(f.answers, f.r.later(cmd))
	}
	synctest.Wait()
}

func (f *flight) land() (answers []*protocol.Command) {
	f.r.t.Helper()
	for _, a := range f.answers {
		answers = append(answers, f.r.succeeds(a))
	}
	f.answers = nil
	return answers
}

// logged are a connection's records in the leader's log.
func (c *trio) logged(of *rawClient) (all []message.Record) {
	require.NoError(c.t, c.leader().b.Shard().Log().Iterate(0, func(f commitlog.Frame) error {
		for i, records := uint32(0), packed.NewReader(slices.Clone(f.Payload)); i < f.Count; i++ {
			var r message.Record
			if err := records.Parse(&r); err != nil {
				return err
			}
			if r.BornHost == of.Local() {
				all = append(all, r)
			}
		}
		return nil
	}))
	return all
}

// positionsOf returns the positions in the answer to a send.
func positionsOf(t *testing.T, a *protocol.Command) (positions []message.Position) {
	for id := range strings.SplitSeq(a.Ext.Text("msgId"), ",") {
		_, at, err := message.ParseOffsetID(id)
		require.NoError(t, err)
		positions = append(positions, at)
	}
	return positions
}

// commit commits the half message of an answer.
func (r *rawClient) commit(half *protocol.Command) {
	at := positionsOf(r.t, half)[0]
	r.ok(protocol.ReqEndTransaction, "", "producerGroup", "P", "commitLogOffset", fmt.Sprint(at), "tranStateTableOffset", half.Ext.Text("queueOffset"),
		"commitOrRollback", "8", "fromTransactionCheck", "false")
}

// requireTrue checks that answers name each record of a connection once, in the order of the log, and say of it what it says itself.
func (c *trio) requireTrue(r *rawClient, answers []*protocol.Command) {
	c.t.Helper()
	records := c.logged(r)
	for i, a := range answers {
		ids := strings.Split(a.Ext.Text("msgId"), ",")
		require.GreaterOrEqual(c.t, len(records), len(ids), "answer %d", i)
		for k, id := range ids {
			require.Equal(c.t, string(message.AppendOffsetID(nil, records[k].StoreHost, records[k].Position)), id, "answer %d", i)
		}
		first := records[0]
		queue, key := strconv.Itoa(int(first.QueueID)), []byte("B1")
		if real, ok := message.Property(first.Properties, message.PropertyRealQueueID); ok {
			queue = string(real)
		}
		if len(ids) == 1 {
			key, _ = message.Property(first.Properties, message.PropertyUniqueKey)
		}
		require.Equal(c.t, []string{queue, fmt.Sprint(first.QueueOffset), string(key)},
			[]string{a.Ext.Text("queueId"), a.Ext.Text("queueOffset"), a.Ext.Text("transactionId")}, "answer %d", i)
		require.Equal(c.t, string(first.Topic) == message.TopicTimer, a.Ext.Text("recallHandle") != "", "answer %d", i)
		records = records[len(ids):]
	}
	require.Empty(c.t, records, "they are stored twice")
}

// allKinds are sends that need nothing made once they were sent before.
func allKinds(round int) (all []*protocol.Command) {
	for _, key := range []string{"", fmt.Sprintf("UNIQ_KEY=K%d;", round)} {
		all = append(all,
			sendWith("T", "same", key), sendWith("T", "same", key), sendWith("T", "same", key+"TAGS=a"), sendWith("T", "", key),
			sendWith("T", "no time, any queue", key, "g", "0", "e", "-1"),
			sendWith("T", "retouched", key+"POP_CK=1;_SYS_MSG_PRIORITY_=3;MSG_REGION=far;REAL_TOPIC=U;"),
			sendWith("T", "light", key+"INNER_MULTI_DISPATCH=%LMQ%a;INNER_MULTI_QUEUE_OFFSET=7;"),
			sendWith("T", "level", key+"DELAY=9;TIMER_DELAY_SEC=5;"), sendWith("T", "timed", key+"TIMER_DELAY_SEC=600;"),
			sendWith("T", "overdue", key+"TIMER_DELIVER_MS=1;"),
			sendWith("T", "half", key+"TRAN_MSG=true;PGROUP=P;CHECK_IMMUNITY_TIME_IN_SECONDS=600;", "f", "4"),
			sendWith("%RETRY%G", "retry", key+"RETRY_TOPIC=T;DELAY=9;", "j", "1"),
			sendWith("%RETRY%G", "dead", key+"RETRY_TOPIC=T;DELAY=9;", "j", "99"),
			sendWith("%RETRY%G", "lean", key+"ORIGIN_MESSAGE_ID=1;X="+strings.Repeat("x", message.MaxProperties-120), "j", "99"),
			batchOf("T", "same:"+key, "same", "other:TAGS=b"), batchOf("T", "same:"+key, "same", "other:TAGS=b"))
	}
	return all
}

// losses are the ways in which a leader leaves sends unanswered. The first part is done before they are sent.
var losses = map[string]func(c *trio, old *testNode) (then func()){
	"committed, killed":  func(_ *trio, old *testNode) func() { old.taciturn.Store(true); return old.kill },
	"replicated, killed": func(_ *trio, old *testNode) func() { old.unconfirmed.Store(true); return old.kill },
	"replaced, killed":   func(_ *trio, old *testNode) func() { old.mute.Store(true); return old.kill },
	"committed, cut off": func(_ *trio, old *testNode) func() { old.taciturn.Store(true); return func() { old.cut(true) } },
	"never got, cut off": func(_ *trio, old *testNode) func() { old.cut(true); return func() {} },
	"moved on": func(c *trio, old *testNode) func() {
		old.taciturn.Store(true)
		return func() { c.moveTo(c.nodes[old.id%3]) } // the follower that a client may have
	},
	"moved back": func(c *trio, old *testNode) func() {
		old.taciturn.Store(true)
		return func() { c.moveTo(c.nodes[(old.id+1)%3]) }
	},
}

func TestABatchAcrossQueuesInDoubtIsStoredOnce(t *testing.T) {
	t.Parallel()
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(t *testing.T, c *trio) {
				f := flight{r: c.raw(c.follower())}
				f.send(sendWith("Many", "first", "", "d", "4"))
				f.land()
				then := lose(c, c.leader())
				f.send(acrossQueues("Many", "2,0,2", "same", "same", "same"), acrossQueues("Many", "0,2,3", "same", "same", "same"))
				then()
				answers := f.land()
				require.Equal(t, []string{"0,1,1", "2,2,0"}, []string{answers[0].Ext.Text(protocol.FieldOffsets), answers[1].Ext.Text(protocol.FieldOffsets)})
				var queues []int32
				for _, r := range c.logged(f.r) {
					queues = append(queues, r.QueueID)
				}
				require.Equal(t, []int32{0, 2, 0, 2, 0, 2, 3}, queues)
			})
		})
	}
}

func TestSendsInDoubtAreStoredOnceAndInOrder(t *testing.T) {
	t.Parallel()
	for name, lose := range losses {
		for through, node := range map[string]func(*trio) *testNode{"follower": (*trio).follower, "no replica": (*trio).outsider} {
			t.Run(name+", "+through, func(t *testing.T) {
				withTrio(t, func(t *testing.T, c *trio) {
					old, via := c.leader(), node(c)
					f, idle := flight{r: c.raw(via)}, flight{r: c.raw(via)}
					var answers []*protocol.Command
					for _, cmd := range allKinds(0) { // one by one: those that make a topic would be overtaken
						f.send(cmd)
						answers = append(answers, f.land()...)
					}
					idle.r.join("idle", "*")
					then := lose(c, old)
					f.send(allKinds(1)...)
					idle.send(allKinds(1)...)
					then()
					f.send(allKinds(2)...)
					c.requireTrue(f.r, append(answers, f.land()...))
					c.requireTrue(idle.r, idle.land())
					synctest.Wait()
					require.Zero(t, via.door.opts.Proxy.Memory.Stats().Reserved)
				})
			})
		}
	}
}

// manySends is three times the number of answers after which a proxy first drops positions.
const manySends = 3 * 64

func times(n int, cmd *protocol.Command) []*protocol.Command {
	return slices.Repeat([]*protocol.Command{cmd}, n)
}

// Equal sends are answered, stored without an answer and lost in each of two terms, and the second leader's answers to those of the first are lost too.
func TestEqualSendsOutlastTwoChangesOfLeaders(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		first, second := c.leader(), c.follower()
		f, same := flight{r: c.raw(c.outsider())}, sendOf("T", "same")
		f.send(times(manySends, same)...)
		answers := f.land()
		first.taciturn.Store(true)
		second.taciturn.Store(true)
		f.send(times(5, same)...)
		c.moveTo(second)
		f.send(times(4, same)...)
		c.until("the second has them", func() bool { return len(c.bodies("T")) == manySends+9 })
		first.taciturn.Store(false)
		second.mute.Store(true)
		f.send(times(3, same)...)
		second.kill()
		c.requireTrue(f.r, append(answers, f.land()...))
	})
}

// One send is overtaken, so the records of answered sends lie where those in doubt are looked for.
func TestAnsweredSendsAreNotTakenForThoseInDoubt(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old, via := c.leader(), c.follower()
		r, same := c.raw(via), sendOf("T", "same")
		f, lost := flight{r: r}, flight{r: r}
		f.send(same)
		answers := f.land()
		old.taciturn.Store(true)
		lost.send(same)
		old.taciturn.Store(false)
		f.send(times(manySends, same)...)
		overtaking := f.land()
		old.mute.Store(true)
		lost.send(same, same)
		old.kill()
		late := lost.land()
		c.requireTrue(f.r, slices.Concat(answers, late[:1], overtaking, late[1:]))
	})
}

func TestCopiesOfTheBrokerAreNotTakenForSendsInDoubt(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		f := flight{r: c.raw(c.follower())}
		timed, half := sendWith("T", "timed", "TIMER_DELAY_MS=200;"), sendWith("T", "half", "TRAN_MSG=true;PGROUP=P;", "f", "4")
		f.send(timed, half)
		prepared := f.land()[1]
		old.taciturn.Store(true)
		f.send(sendOf("T", "keeps the bound"))
		c.raw(old).commit(prepared)
		c.until("both are delivered", func() bool { return len(c.bodies("T")) == 3 })
		old.mute.Store(true)
		f.send(timed, half)
		old.kill()
		f.r.commit(f.land()[2])
		c.until("both are delivered again", func() bool { return len(c.bodies("T")) == 5 })
	})
}

func TestDuplicatesInDoubtAreToldTheirOriginals(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.topic("Once", map[string]string{"dedup": "key:id"})
		old := c.leader()
		f := flight{r: c.raw(c.follower())}
		f.send(sendWith("Once", "a", "id=a;"))
		original := f.land()[0]
		old.taciturn.Store(true)
		f.send(sendWith("Once", "a", "id=a;"), batchOf("Once", "a:id=a", "free", "a:id=a", "b:id=b"), sendWith("Once", "c", "id=c;"), sendWith("Once", "c", "id=c;"))
		old.kill()
		var offsets []string
		var positions []message.Position
		for _, a := range f.land() {
			offsets, positions = append(offsets, a.Ext.Text("queueOffset")), append(positions, positionsOf(t, a)...)
		}
		require.Equal(t, []string{"a", "free", "b", "c"}, c.bodies("Once"))
		require.Equal(t, []string{"0", "0", "3", "3"}, offsets)
		r, a := c.records("Once"), positionsOf(t, original)[0]
		require.Equal(t, []message.Position{a, a, r[1].Position, a, r[2].Position, r[3].Position, r[3].Position}, positions)
	})
}

func TestATimerInDoubtCanBeRecalled(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		f := flight{r: c.raw(c.follower())}
		old.taciturn.Store(true)
		f.send(sendWith("T", "never", "TIMER_DELAY_SEC=5;"), sendOf("New", "makes its topic"))
		c.until("the topic is made", func() bool { return len(c.logged(f.r)) == 2 })
		old.kill()
		require.NoError(t, c.producer().Recall(t.Context(), f.land()[0].Ext.Text("recallHandle")))
		<-time.After(6 * time.Second)
		require.Empty(t, c.bodies("T"))
		require.Len(t, c.bodies("New"), 1)
	})
}

// It hears who leads now, but not the entries that would tell it the fate.
func TestADeposedLeaderAsksTheNewOne(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		f, same := flight{r: c.raw(old)}, sendOf("T", "same")
		f.send(same, same)
		answers := f.land()
		old.behind.Store(true)
		f.send(same)
		old.mute.Store(true)
		f.send(same, same)
		c.until("another leader", func() bool { return c.leader() != old })
		old.mute.Store(false)
		c.requireTrue(f.r, append(answers, f.land()...))
		require.Equal(t, old.addr, c.records("T")[2].StoreHost)
		require.Equal(t, c.leader().addr, c.records("T")[3].StoreHost)
	})
}

// It answers that it does not know the outcome.
func TestALeaderThatStopsLeavesSendsInDoubt(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		f := flight{r: c.raw(c.follower())}
		old.unconfirmed.Store(true)
		f.send(sendOf("T", "one"))
		require.NoError(t, old.b.Shard().Close())
		f.send(sendOf("T", "two"))
		require.Positive(t, old.b.Stats.Refused.Load())
		old.kill()
		c.requireTrue(f.r, f.land())
	})
}

func TestConnectionsInDoubtAreToldApart(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old, via := c.leader(), c.follower()
		old.taciturn.Store(true)
		flights := make([]flight, 40)
		for i := range flights {
			flights[i].r = c.raw(via)
			flights[i].send(sendOf("T", "same"))
			<-time.After(25 * time.Millisecond) // their bounds differ: there is a new mark every 100 ms
		}
		old.kill()
		for _, f := range flights {
			c.requireTrue(f.r, f.land())
		}
	})
}

func TestAnIdleConnectionHasAFreshBound(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		f := flight{r: c.raw(c.outsider())}
		f.send(sendOf("T", "long ago"))
		f.land()
		busy := c.raw(old)
		for range 12 {
			busy.succeeds(busy.later(sendOf("Other", strings.Repeat("x", 200<<10))))
		}
		conf := broker.Defaults()
		conf.RetentionBytes = 1 << 20
		old.b.Configure(conf)
		for _, n := range c.nodes {
			c.until("segments are deleted", func() bool { return n.b.Shard().Log().Start() > 0 })
		}
		old.taciturn.Store(true)
		f.send(sendOf("T", "now"))
		old.kill()
		require.Equal(t, "1", f.land()[0].Ext.Text("queueOffset"))

		next := c.leader()
		_, err := next.b.Earlier(t.Context(), next.b.Leader().Term, f.r.Local(), sending.Doubt{})
		require.ErrorContains(t, err, "position 0 is not in the newest")
		_, err = next.b.Earlier(t.Context(), next.b.Leader().Term, f.r.Local(), sending.Doubt{From: next.b.Shard().Log().Start() + 1})
		require.Error(t, err, "no entry begins there")
	})
}

func TestAnAcknowledgementInFlightIsRepeated(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		f := flight{r: c.raw(c.follower())}
		f.send(sendOf("T", "one"))
		f.land()
		popped := f.r.ok(protocol.ReqPopMessage, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "maxMsgNums", "1", "invisibleTime", "60000",
			"pollTime", "0", "bornTime", fmt.Sprint(time.Now().UnixMilli()), "initMode", "0")
		receipt := fmt.Sprintf("0 %s 60000 %s 0 broker-a 0 0", popped.Ext.Text("popTime"), popped.Ext.Text("reviveQid"))
		old.taciturn.Store(true)
		f.send(command(protocol.ReqAckMessage, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "offset", "0", "extraInfo", receipt), sendOf("T", "two"))
		old.kill()
		f.land()
		require.Equal(t, []string{"one", "two"}, c.bodies("T"))
	})
}

func TestASendThatNobodySettlesEndsItsConnection(t *testing.T) {
	t.Parallel()
	for name, prevent := range map[string]func(*flight, *testNode){
		"no leader": func(_ *flight, n *testNode) { n.cut(true) },
		"another write": func(f *flight, _ *testNode) {
			f.send(command(protocol.ReqConsumerSendMsgBack, "", "group", "nobody", "offset", "0", "delayLevel", "0"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(t *testing.T, c *trio) {
				old, f := c.leader(), flight{r: c.raw(c.outsider())}
				old.taciturn.Store(true)
				f.send(sendOf("T", "one"))
				for _, n := range c.nodes {
					prevent(&f, n)
				}
				old.kill()
				require.Nil(t, <-f.answers[0], "a refusal would say that it is not stored")
				for _, n := range c.nodes {
					n.cut(n == old)
				}
				<-time.After(3 * time.Second)
				require.Equal(t, []string{"one"}, c.bodies("T"))
			})
		})
	}
}
