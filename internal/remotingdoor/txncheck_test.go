package remotingdoor_test

import (
	"bytes"
	"compress/zlib"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/message"
)

// remoting.md §6.10 (4); the form is that of vectors java-tx/17 and go-tx/8.
func TestProducersAreAsked(t *testing.T) {
	everyWay(t, rigOptions{config: quickChecks}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 2)
		h := c.half("T", 1, "check me", "K")
		c.produce("p1", "PG")
		check := wait(t, c.checks)
		require.True(t, check.IsOneway())
		var want *protocol.Command
		for _, e := range readExchanges(t, "testdata/recorded/java-tx.jsonl") {
			if e.Push {
				want, _ = e.frames(t)
			}
		}
		require.Equal(t, slices.Sorted(maps.Keys(fieldsOf(want))), slices.Sorted(maps.Keys(fieldsOf(check))))
		require.Equal(t, "RMQ_SYS_TRANS_HALF_TOPIC", value(check, "topic"))
		require.Equal(t, h.position, number(t, check, "commitLogOffset"), "that of the only half message there ever is")
		require.Equal(t, h.offset, number(t, check, "tranStateTableOffset"))
		require.Equal(t, "K", value(check, "msgId"))
		require.Equal(t, "K", value(check, "transactionId"))
		require.Equal(t, "broker-a", value(check, "bname"))
		require.Equal(t, string(message.AppendOffsetID(nil, storeHost, message.Position(h.position))), value(check, "offsetMsgId"))
		got := records(t, check.Body)[0]
		require.Equal(t, "T", string(got.Topic))
		require.Equal(t, int32(1), got.QueueID)
		require.Equal(t, "check me", string(got.Body))
		require.Equal(t, int64(got.Position), h.position)
		require.Equal(t, "1", properties(got)["TRANSACTION_CHECK_TIMES"])
		require.Equal(t, slices.Sorted(maps.Keys(properties(records(t, want.Body)[0]))), slices.Sorted(maps.Keys(properties(got))))

		again := wait(t, c.checks) // it did not answer
		require.Equal(t, "2", properties(records(t, again.Body)[0])["TRANSACTION_CHECK_TIMES"])
		a := c.end(h, commitIt, ext{"fromTransactionCheck": true})
		require.Equal(t, int32(0), a.Code, a.Remark)
		stored := c.read("T", 1, 0)
		require.Len(t, stored, 1)
		require.NotEmpty(t, properties(stored[0])["TRANSACTION_CHECK_TIMES"])
		require.Len(t, c.read("RMQ_SYS_TRANS_HALF_TOPIC", 0, 0), 1, "it was never written again")
	})
}

// C092: only checks that were sent count; immunity is waited for. C094: nobody is asked about what is decided.
func TestC092OnlyChecksThatAreSentCount(t *testing.T) {
	r := start(t, rigOptions{config: quickChecks})
	c := r.client(t)
	c.makeTopic("T", 1)
	immune := c.half("T", 0, "immune", "A", "CHECK_IMMUNITY_TIME_IN_SECONDS", "600")
	decided := c.half("T", 0, "decided", "B")
	lonely := c.half("T", 0, "lonely", "C")
	p := r.client(t)
	other := p.sent(p.ok(protocol.ReqSendMessage, sendFields("T", 0, halfProps("D", "PGROUP", "OTHER"), nil), nil))
	c.mustEnd(decided, commitIt)
	p.produce("p", "OTHER")
	for range 3 {
		require.Equal(t, "D", value(wait(t, p.checks), "transactionId"))
	}
	require.Zero(t, r.transaction(lonely.position).Checks, "nobody of its group was there")
	require.GreaterOrEqual(t, r.transaction(other.position).Checks, int32(3))
	c.produce("c", "PG")
	for range 3 {
		require.Equal(t, "C", value(wait(t, c.checks), "transactionId"))
	}
	require.Zero(t, r.transaction(immune.position).Checks)
}

// C091: with an immunity of its own a half message is asked about when it is over, not forgotten.
func TestC091WhatIsImmuneIsAskedLater(t *testing.T) {
	r := start(t, rigOptions{config: quickChecks})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.produce("c", "PG")
	h := c.half("T", 0, "x", "K", "CHECK_IMMUNITY_TIME_IN_SECONDS", "1")
	stored := r.transaction(h.position).Stored
	check := wait(t, c.checks)
	require.GreaterOrEqual(t, time.Now().UnixMilli(), stored+1000)
	require.Equal(t, "K", value(check, "transactionId"))
	require.Equal(t, int32(0), c.end(h, commitIt, ext{"fromTransactionCheck": true}).Code)
}

// C094: whatever comes first decides, in any mixture of answers to checks, direct decisions and giving up; at most one copy.
func TestC094LateDecisionsAreAnswered(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) {
		quickChecks(c)
		c.TransactionChecks = 2
	}})
	c := r.client(t)
	c.makeTopic("T", 1)
	answer := ext{"fromTransactionCheck": true}
	first, second := c.half("T", 0, "first", "A"), c.half("T", 0, "second", "B")
	require.Equal(t, int32(0), c.end(first, commitIt, answer).Code)
	c.mustEnd(first, commitIt) // (a)
	require.Equal(t, int32(0), c.end(second, rollItBack, answer).Code)
	require.Equal(t, int32(604), c.end(second, commitIt, nil).Code) // (b)
	require.Equal(t, []string{"first"}, bodies(c.read("T", 0, 0)))

	third := c.half("T", 0, "third", "C")
	c.produce("c", "PG")
	stale := c.await("TRANS_CHECK_MAX_TIME_TOPIC", 0, 0) // (c)
	require.Len(t, c.checks, 2)
	p := properties(stale)
	require.Equal(t, []string{"T", "0", "C", "2", "k"}, []string{p["REAL_TOPIC"], p["REAL_QID"], p["UNIQ_KEY"], p["TRANSACTION_CHECK_TIMES"], p["KEYS"]})
	require.Equal(t, "third", string(stale.Body))
	for _, decision := range []int{commitIt, rollItBack} {
		a := c.end(third, decision, answer)
		require.Equal(t, int32(604), a.Code)
		require.Contains(t, a.Remark, "was given up at")
		require.Contains(t, a.Remark, "TRANS_CHECK_MAX_TIME_TOPIC")
	}
	require.Equal(t, []string{"first"}, bodies(c.read("T", 0, 0)))
	require.Zero(t, r.b.Gauges().Transactions)
	require.Equal(t, int64(1), r.b.Stats.Ended[entry.GiveUp].Load())
}

// C096: what is compressed passes through, with its flags, whatever happens to the half message. semantics §22: resume.
func TestC096CompressedMessagesPassThrough(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) {
		quickChecks(c)
		c.TransactionChecks = 1
	}})
	c := r.client(t)
	c.makeTopic("T", 1)
	var packed bytes.Buffer
	z := zlib.NewWriter(&packed)
	_, _ = z.Write(bytes.Repeat([]byte("compress me "), 1000))
	require.NoError(t, z.Close())
	c.produce("c", "PG")
	c.ok(protocol.ReqSendMessage, sendFields("T", 0, halfProps("K"), ext{"sysFlag": 4 | 0x301}), packed.Bytes())
	same := func(rec message.Record) {
		require.Equal(t, packed.Bytes(), rec.Body)
		require.Equal(t, int32(0x301), rec.SysFlag&^message.FlagTransactionMask)
	}
	same(records(t, wait(t, c.checks).Body)[0])
	stale := c.await("TRANS_CHECK_MAX_TIME_TOPIC", 0, 0)
	same(stale)

	id := string(message.AppendOffsetID(nil, stale.StoreHost, stale.Position))
	resume := func(id string) *protocol.Command {
		return c.call(protocol.ReqResumeCheckHalfMessage, ext{"topic": "TRANS_CHECK_MAX_TIME_TOPIC", "msgId": id}, nil)
	}
	require.Equal(t, int32(29), resume("no id").Code)
	require.Equal(t, int32(1), resume(string(message.AppendOffsetID(nil, stale.StoreHost, stale.Position+1))).Code)
	wrong := c.read("RMQ_SYS_TRANS_HALF_TOPIC", 0, 0)[0]
	a := resume(string(message.AppendOffsetID(nil, wrong.StoreHost, wrong.Position)))
	require.Equal(t, int32(1), a.Code)
	require.Contains(t, a.Remark, "lies in topic RMQ_SYS_TRANS_HALF_TOPIC")
	a = resume(id)
	require.Equal(t, int32(0), a.Code, a.Remark)
	a = resume(id)
	require.Equal(t, int32(604), a.Code, "there would be two copies")
	require.Contains(t, a.Remark, "was resumed at")

	check := wait(t, c.checks)
	rec := records(t, check.Body)[0]
	same(rec)
	require.Equal(t, "1", properties(rec)["TRANSACTION_CHECK_TIMES"], "counted from the beginning")
	h := halfMessage{position: number(t, check, "commitLogOffset"), offset: number(t, check, "tranStateTableOffset"), key: "K"}
	c.mustEnd(h, commitIt)
	got := c.read("T", 0, 0)
	require.Len(t, got, 1)
	same(got[0])
	require.NotContains(t, properties(got[0]), "REAL_TOPIC")
}
