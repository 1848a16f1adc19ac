package server_test

import (
	"context"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// wildcardListener listens on loopback, and says that it listens on all addresses.
type wildcardListener struct{ net.Listener }

func (l wildcardListener) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv6unspecified, Port: l.Listener.Addr().(*net.TCPAddr).Port}
}

// visitor is a Java client of a server in memory, which sends only the fields that it is given.
type visitor struct {
	t    *testing.T
	addr string
	c    *remoting.Client
}

func visit(t *testing.T, values map[string]string) visitor {
	n := testcluster.NewNode(t)
	n.Start(context.Background(), testcluster.Config{Settings: values, Configure: func(o *server.Options) {
		o.Settings.SegmentBytes, o.Settings.RingBytes = 4<<20, 4<<20
		o.Disk, o.Listener, o.NoLoop = vfs.NewMem(), wildcardListener{o.Listener}, true
	}})
	n.WaitOpen()
	c, err := remoting.Dial(t.Context(), n.Addr(), remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return visitor{t, n.Addr(), c}
}

func (v visitor) ask(want, code int32, fields ...string) *protocol.Command {
	v.t.Helper()
	cmd := &protocol.Command{Code: code, Language: protocol.LanguageJava, Version: protocol.ServerVersion}
	for i := 0; i < len(fields); i += 2 {
		cmd.Ext.Set(fields[i], fields[i+1])
	}
	a, err := v.c.Call(v.t.Context(), cmd)
	require.NoError(v.t, err)
	require.Equal(v.t, want, a.Code, a.Remark)
	return a
}

// send stores a message with the key k in topic T, and returns its offset id.
func (v visitor) send(unique, more string) string {
	id, _ := v.ask(0, protocol.ReqSendMessage, "topic", "T", "defaultTopic", "TBW102", "queueId", "0", "properties", "KEYS\x01k\x02UNIQ_KEY\x01"+unique+"\x02"+more).Ext.Get("msgId")
	return string(id)
}

func (v visitor) records(code int32, fields ...string) (list []message.Record) {
	v.t.Helper()
	for body := v.ask(0, code, append(fields, "topic", "T")...).Body; len(body) > 0; {
		var r message.Record
		n, err := r.Parse(body)
		require.NoError(v.t, err)
		list, body = append(list, r), body[n:]
	}
	return list
}

func TestWhatIsMadeByUseHasARouteBefore(t *testing.T) {
	on, off := visit(t, nil), visit(t, map[string]string{"auto-create-topics": "false", "auto-create-groups": "false"})
	for topic, queues := range map[string]string{"%RETRY%new": "1", "AUTO_CREATE_TOPIC_KEY": "8"} {
		require.Contains(t, string(on.ask(0, protocol.ReqGetRouteinfoByTopic, "topic", topic).Body), `"readQueueNums":`+queues)
		on.ask(protocol.RespTopicNotExist, protocol.ReqGetTopicConfig, "topic", topic)
		off.ask(protocol.RespTopicNotExist, protocol.ReqGetRouteinfoByTopic, "topic", topic)
	}
	on.ask(0, protocol.ReqGetRouteinfoByTopic, "topic", "TBW102")
	off.ask(protocol.RespTopicNotExist, protocol.ReqGetRouteinfoByTopic, "topic", "TBW102")
	for _, topic := range []string{"%RETRY%", "%RETRY%a.b", "%RETRY%G+T", "%RETRY%%LMQ%G", "%DLQ%new"} {
		on.ask(protocol.RespTopicNotExist, protocol.ReqGetRouteinfoByTopic, "topic", topic)
	}
}

func TestToolsFindTheStoreHostInTheCluster(t *testing.T) {
	for _, advertise := range []string{"", "broker=127.0.0.9:30911"} {
		v := visit(t, map[string]string{"advertise": advertise})
		host, _, err := message.ParseOffsetID(v.send("a", ""))
		require.NoError(t, err)
		require.False(t, host.Addr().IsUnspecified())
		require.Equal(t, host, v.records(protocol.ReqQueryMessage, "key", "k")[0].StoreHost)
		require.Contains(t, string(v.ask(0, protocol.ReqGetBrokerClusterInfo).Body), strconv.Quote(host.String()))
	}
}

func TestAbsentNumbersMeanTheDefaultOrAreNamed(t *testing.T) {
	v := visit(t, nil)
	for i := range 40 {
		v.send(strconv.Itoa(i), "")
	}
	require.Len(t, v.records(protocol.ReqQueryMessage, "key", "k"), 40)
	require.Len(t, v.records(protocol.ReqQueryMessage, "key", "k", "beginTimestamp", "1", "endTimestamp", "0", "maxNum", "0"), 40)
	pulled := v.records(protocol.ReqPullMessage, "consumerGroup", "G", "queueId", "0", "queueOffset", "0", "sysFlag", "5", "subscription", "*")
	require.Len(t, pulled, 32)
	require.InDelta(t, pulled[0].StoreTime, pulled[0].BornTime, 60_000)
	require.Len(t, v.records(protocol.ReqPeekMessage, "consumerGroup", "P", "queueId", "0"), 32)
	require.Len(t, v.records(protocol.ReqPopMessage, "consumerGroup", "P", "queueId", "0"), 32)
	invisible, _ := v.ask(0, protocol.ReqPopMessage, "topic", "T", "consumerGroup", "P", "queueId", "0").Ext.Get("invisibleTime")
	require.Equal(t, "60000", string(invisible))
	v.ask(protocol.RespQueryNotFound, protocol.ReqQueryConsumerOffset, "topic", "T", "consumerGroup", "G", "queueId", "0", "setZeroIfNotFound", "false")
	require.Contains(t, v.ask(protocol.RespSystemError, protocol.ReqInvokeBrokerToResetOffset, "topic", "T", "group", "P").Remark, "timestamp")
}

func TestC233EveryKindOfIDFindsItsMessage(t *testing.T) {
	v := visit(t, nil)
	tool, err := admin.Connect(t.Context(), v.addr, admin.Options{Timeout: time.Minute})
	require.NoError(t, err)
	defer tool.Close()
	other := v.send("other", "")
	for unique, more := range map[string]string{
		"order-17": "", "timed": "TIMER_DELAY_SEC\x013600", "by-level": "DELAY\x0118",
		"7F000001000000000000000012340001":         "", // reads as an offset id, of no message
		"7F00000100000000" + other[len(other)-16:]: "", // and of another one
	} {
		offsetID := v.send(unique, more)
		for _, id := range []string{unique, offsetID} {
			found := v.records(protocol.ReqQueryMessage, "key", id, "_UNIQUE_KEY_QUERY", "true", "beginTimestamp", "1", "endTimestamp", "2")
			require.Len(t, found, 1)
			require.Equal(t, offsetID, admin.ToMessage("", &found[0]).OffsetID)
			v.ask(protocol.RespQueryNotFound, protocol.ReqQueryMessage, "topic", "Other", "key", id, "_UNIQUE_KEY_QUERY", "true")
			m, err := tool.ByID(t.Context(), "T", id)
			require.NoError(t, err)
			require.Equal(t, unique, m.ID)
		}
	}
	_, err = tool.ByID(t.Context(), "T", "7F000001000000000000000012340002")
	require.ErrorIs(t, err, admin.ErrNotThere)
}
