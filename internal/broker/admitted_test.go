package broker

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func TestAMessageWithoutAdmissionIsNotStored(t *testing.T) {
	send := benchSend()
	_, err := benchBroker(t).sending.Send(t.Context(), admission.Copied(), &send)
	require.ErrorContains(t, err, "without admission")
}

func TestARefusedSendSpendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, began := benchBroker(t), time.Now()
		topic := entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{limitconfig.Bytes: "100", limitconfig.Size: "1000"}}
		require.NoError(t, b.store.Do(t.Context(), &entry.PutTopic{Topic: topic}))
		require.ErrorContains(t, sendBytes(t, b, "T", 10_000), limitconfig.Size)
		require.NoError(t, sendBytes(t, b, "T", 100))
		require.Zero(t, time.Since(began))
	})
}

func TestATransactionIsChargedWholeOrNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := benchBroker(t)
		putTopicWith(t, b, "T", limitconfig.Messages, "10")
		putTopicWith(t, b, "U", limitconfig.Messages, "10")
		commit := func(xid string, n int, topics ...string) error {
			w := &branches.Work{XID: xid}
			for range n {
				for _, topic := range topics {
					w.Messages = append(w.Messages, &sending.Request{Topic: []byte(topic), QueueID: -1, MaxReconsume: -1})
				}
			}
			return b.Branches.CommitOnePhase(t.Context(), tester, w)
		}
		require.NoError(t, commit("1:01:", 31, "T", "U"), "it passes as debt, in any order")
		<-time.After(5 * time.Second)
		require.NoError(t, commit("1:02:", 100, "U"))
		began := time.Now()
		require.ErrorContains(t, commit("1:03:", 100, "T", "U"), "topic U is over its limit")
		require.Error(t, commit("1:04:", 100, "T", "not a name"))
		require.NoError(t, commit("1:05:", 10, "T"))
		require.Zero(t, time.Since(began), "the refused transactions have spent nothing of T")
	})
}

func TestAHeldSendIsJudgedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := limitedRecorder(t)
		conf := *b.Config()
		conf.Authentication = config.AuthenticationRequired
		b.Configure(conf)
		setRules := func(rules ...admission.Rule) {
			text, err := json.Marshal(admission.Principal{Role: admission.Service, Keys: []admission.Key{{ID: "k"}}, Rules: rules})
			require.NoError(t, err)
			require.NoError(t, b.store.Do(t.Context(), &entry.PutRecord{Table: admission.Principals, Key: "shop", Value: string(text)}))
		}
		rule, err := admission.Rule{Resource: "Topic:T", Actions: []string{"Pub"}}.Normalize()
		require.NoError(t, err)
		setRules(rule)
		shop := &Caller{Identity: Identity{Protocol: admission.Classic, User: "shop", Key: "k"}}
		r.pass(4, func(l *Loop, _ Reply) { l.Send(shop, new(benchSend()), Reply{Conn: r}) })
		setRules()
		r.after(time.Second)
		require.Len(t, r.stored, 3)
		require.Len(t, r.refused, 1)
		require.ErrorContains(t, r.refused[0], "no permission")
		require.Zero(t, b.node.DelayedBytes())
	})
}

// The retry topic of group G_T has the name under which Apache RocketMQ keeps the popped retries of G and T.
func TestAPopLeavesTheRetriesOfAnotherGroup(t *testing.T) {
	b, retries := benchBroker(t), message.RetryTopic("G_T")
	require.NoError(t, b.store.Do(t.Context(), &entry.PutGroup{Group: entry.DefaultGroup("G_T")},
		&entry.PutTopic{Topic: entry.Topic{Name: retries, ReadQueues: 1, WriteQueues: 1, Perm: 6}}))
	require.NoError(t, sendBytes(t, b, retries, 1))
	got, err := b.Receive(t.Context(), tester, &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 1, Invisible: hour})
	require.NoError(t, err)
	require.Empty(t, got.Messages)
}
