package classic_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// The answer says where the message is.
func TestASendIsAnsweredWithTheMessagesPlace(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.makeTopic("T", 4)
		a := c.send("T", 3, "hello", props("TAGS", "TagA", "UNIQ_KEY", "C0000202"))
		require.Equal(t, int32(protocol.RespSuccess), a.Code)
		require.Empty(t, a.Remark)
		require.Equal(t, int32(513), a.Version)
		require.Equal(t, "3", value(a, "queueId"))
		require.Equal(t, "0", value(a, "queueOffset"))
		require.Equal(t, "C0000202", value(a, "transactionId"))
		require.Equal(t, "DefaultRegion", value(a, "MSG_REGION"))
		require.Equal(t, "true", value(a, "TRACE_ON"))

		host, pos, err := message.ParseOffsetID(value(a, "msgId"))
		require.NoError(t, err)
		require.Equal(t, storeHost, host)
		rs := c.read("T", 3, 0)
		require.Len(t, rs, 1)
		require.Equal(t, pos, rs[0].Position)
		require.Equal(t, int64(1), c.mustSend("T", 3, "again", ""))
	})
}

// Short names, and the version 2 code.
func TestShortNamesMeanTheSame(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		a := c.ok(protocol.ReqSendMessageV2, ext{
			"a": "PG", "b": "Made", "c": "TBW102", "d": 3, "e": 2, "f": 0, "g": 5, "h": 9, "i": props("UNIQ_KEY", "K1"), "j": 0, "k": false, "m": false, "n": "broker-a",
		}, []byte("x"))
		require.Equal(t, "2", value(a, "queueId"))
		require.Equal(t, "K1", value(a, "transactionId"))
		r := c.read("Made", 2, 0)[0]
		require.Equal(t, int32(9), r.Flag)
		require.Equal(t, int64(5), r.BornTime)
	})
}

// One-way requests are never answered, whatever happens to them.
func TestOnewaySendsAreNotAnswered(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.oneway(protocol.ReqSendMessage, sendFields("T", 0, "", nil), []byte("good"))
		c.oneway(protocol.ReqSendMessage, sendFields("T", 99, "", nil), []byte("no such queue"))
		c.oneway(protocol.ReqSendMessage, sendFields("a.b", 0, "", nil), []byte("bad name"))
		c.oneway(protocol.ReqSendMessage, ext{"topic": "T"}, []byte("no queue"))
		c.oneway(protocol.ReqSendMessage, sendFields("NewOne", 0, "", nil), []byte("makes a topic"))
		eventually(t, func() bool { return len(c.read("T", 0, 0)) == 1 }, "the good one is stored")
		eventually(t, func() bool { _, ok := r.b.Topic("NewOne"); return ok }, "the topic is made")
		eventually(t, func() bool { return len(c.read("NewOne", 0, 0)) == 1 }, "its message is stored")
		require.NoError(t, c.Err(), "an answer that nobody waits for ends the connection of this client")
	})
}

// C009: IPv6 addresses are stored in the longer form.
func TestC009AddressesOfVersionSixAreStoredWhole(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	six := netip.MustParseAddrPort("[2001:db8::7]:10911")
	req := sending.Request{Topic: []byte("T"), BornTime: 1, BornHost: netip.MustParseAddrPort("[2001:db8::1]:1"), StoreHost: six, MaxReconsume: -1, Body: []byte("six")}
	_, err := r.b.Send(t.Context(), &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic, Addr: req.BornHost}, Host: six}, &req)
	require.NoError(t, err)
	rs := c.read("T", 0, 0)
	require.Len(t, rs, 1)
	require.Equal(t, six, rs[0].StoreHost)
	require.Equal(t, int32(0x30), rs[0].SysFlag)
	a := c.ok(protocol.ReqViewMessageById, ext{"topic": "T", "offset": int64(rs[0].Position)}, nil)
	require.Equal(t, "six", string(records(t, a.Body)[0].Body))
	require.Len(t, hex.EncodeToString(message.AppendOffsetID(nil, six, 1)), 112)
}

// The header tells a batch, not the code.
func TestABatchIsKnownByItsHeader(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	body := batch(batchMember{0, "a", ""}, batchMember{0, "b", ""})
	c.ok(protocol.ReqSendMessage, batchFields("T", 0, ""), body)
	require.Len(t, c.read("T", 0, 0), 2)
	c.ok(protocol.ReqSendBatchMessage, sendFields("T", 0, "", nil), body)
	rs := c.read("T", 0, 2)
	require.Len(t, rs, 1)
	require.Equal(t, body, rs[0].Body)
}

// What one client sends must not make what others send in the same pass fail.
func TestBigBodiesInOnePassDoNotHinderEachOther(t *testing.T) {
	const ring = 4 << 20 // frames have up to an eighth of it
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = ring, ring }})
	c := r.client(t)
	c.makeTopic("T", 1)
	body := bytes.Repeat([]byte("x"), ring/8-64<<10)
	var answers []<-chan *protocol.Command
	for i := range 12 {
		if i%3 == 0 {
			answers = append(answers, c.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), body))
			continue
		}
		answers = append(answers, c.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), []byte(fmt.Sprint(i))))
	}
	for i, a := range answers {
		got := wait(t, a)
		require.Equal(t, int32(0), got.Code, got.Remark)
		require.Equal(t, fmt.Sprint(i), value(got, "queueOffset"), "in the order in which they were sent")
	}
	var many []byte
	for range 20_000 { // few bytes, but many records
		many = appendBatchMember(many, 0, "", "", 0)
	}
	small := c.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), []byte("small"))
	huge := c.later(protocol.ReqSendBatchMessage, batchFields("T", 0, ""), many)
	require.Equal(t, int32(0), wait(t, small).Code)
	a := wait(t, huge)
	require.Equal(t, int32(13), a.Code)
	require.Contains(t, a.Remark, "ring-bytes")
}
