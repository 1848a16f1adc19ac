//go:build !portable

package server_test

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// sendAndClose delivers a request together with the end of its connection, as a node finds them after a freeze, and returns the answer.
func sendAndClose(t *testing.T, address string, request []byte) string {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer conn.Close()
	tcp := conn.(*net.TCPConn)
	raw, err := tcp.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) }))
	require.NoError(t, err)
	_, err = tcp.Write(request)
	require.NoError(t, err)
	require.NoError(t, tcp.CloseWrite())
	answer, err := io.ReadAll(tcp)
	require.NoError(t, err)
	return string(answer)
}

func frameOf(code int32, oneWay bool, fields ...string) []byte {
	c := &protocol.Command{Code: code}
	if oneWay {
		c.Flag = protocol.FlagOneway
	}
	for i := 0; i < len(fields); i += 2 {
		c.Ext.Set(fields[i], fields[i+1])
	}
	return c.Append(nil)
}

func TestChangesOfAClosedConnectionAreDropped(t *testing.T) {
	all := startThree(t)
	all[0].does(t, protocol.ReqUpdateAndCreateTopic, "", append(topicFields("T", "1", ""), "metaqShard", "*")...)
	all[0].does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G"}`)
	everywhere(t, all, func(b *broker.Broker) bool { _, ok := b.Group("G"); return ok })
	const dropped = "the connection was closed before the request was served"
	for _, m := range all {
		for _, shard := range threeShards {
			require.Contains(t, sendAndClose(t, m.at(shard).addr, frameOf(protocol.ReqDeleteTopicInBroker, false, "topic", "T")), dropped)
			require.Contains(t, sendAndClose(t, m.at(shard).addr, frameOf(protocol.ReqDeleteSubscriptiongroup, false, "groupName", "G")), dropped)
		}
		require.Contains(t, sendAndClose(t, m.addr, []byte("DELETE /api/v1/topics/T HTTP/1.1\r\nHost: localhost\r\n\r\n")), dropped)
	}

	for i, m := range all { // through the leader and both followers
		sendAndClose(t, m.addr, frameOf(protocol.ReqSendMessage, true, sendFields("T")...))
		next := string(rune('1' + i))
		until(t, func() error { return unless(m.stored(t, "T") == next) })
		sendAndClose(t, m.addr, frameOf(protocol.ReqUpdateConsumerOffset, i == 0, "consumerGroup", "G", "topic", "T", "queueId", "0", "commitOffset", next))
		until(t, func() error {
			at, _ := m.does(t, protocol.ReqQueryConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0").Ext.Get("offset")
			return unless(string(at) == next, string(at))
		})
	}
	everywhere(t, all, func(b *broker.Broker) bool { _, ok := b.Topic("T"); return ok })
}
