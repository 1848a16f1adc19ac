package classic_test

import (
	"bytes"
	"compress/zlib"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	commitIt   = 8
	rollItBack = 12
)

// halfMessage is a half message that was sent.
type halfMessage struct {
	position, offset int64
	key              string
}

// halfProps are the properties of a half message of group PG, as Java's producer sends them.
func halfProps(key string, more ...string) string {
	return props(append([]string{"KEYS", "k", "TRAN_MSG", "true", "UNIQ_KEY", key, "WAIT", "true", "PGROUP", "PG", "TAGS", "TagA"}, more...)...)
}

func (c *client) half(topic string, queue int, body, key string, more ...string) halfMessage {
	c.t.Helper()
	return c.sent(c.ok(protocol.ReqSendMessage, sendFields(topic, queue, halfProps(key, more...), ext{"sysFlag": 4}), []byte(body)))
}

// sent is the half message in the answer to a send.
func (c *client) sent(a *protocol.Command) halfMessage {
	c.t.Helper()
	_, at, err := message.ParseOffsetID(value(a, "msgId"))
	require.NoError(c.t, err)
	return halfMessage{position: int64(at), offset: number(c.t, a, "queueOffset"), key: value(a, "transactionId")}
}

func endFields(h halfMessage, decision int, change ext) ext {
	f := ext{
		"producerGroup": "PG", "tranStateTableOffset": h.offset, "commitLogOffset": h.position, "commitOrRollback": decision,
		"fromTransactionCheck": false, "msgId": h.key, "transactionId": h.key, "bname": "broker-a",
	}
	maps.Copy(f, change)
	return f
}

func (c *client) end(h halfMessage, decision int, change ext) *protocol.Command {
	c.t.Helper()
	return c.call(protocol.ReqEndTransaction, endFields(h, decision, change), nil)
}

func (c *client) mustEnd(h halfMessage, decision int) {
	c.t.Helper()
	a := c.end(h, decision, nil)
	require.Equal(c.t, int32(0), a.Code, a.Remark)
}

// produce makes the client a producer of a group.
func (c *client) produce(id, group string) {
	c.t.Helper()
	h := heartbeat(id)
	h.ProducerDataSet = []protocol.ProducerData{{GroupName: group}, {GroupName: "CLIENT_INNER_PRODUCER"}}
	c.beat(h)
}

// quickChecks has producers asked at once, and soon again.
func quickChecks(c *broker.Config) {
	quickLevels(c)
	c.TransactionTimeout, c.TransactionInterval = time.Millisecond, 10*time.Millisecond
}

// The form is that of vectors java-tx/17 and go-tx/8.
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

// C096: what is compressed passes through, with its flags, whatever happens to the half message.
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
