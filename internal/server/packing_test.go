package server_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

func (c *configured) client() *client.Client {
	made, err := client.New(c.Address(), client.WithLogger(nil))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { made.Close() })
	return made
}

func (c *configured) format() int {
	n, err := daemon.ReadNode(c.data)
	require.NoError(c.t, err)
	return n.Format
}

// packs reports whether a batch of small messages takes less than half of their classic size in the log.
func (c *configured) packs() bool {
	p, err := c.client().Producer()
	require.NoError(c.t, err)
	defer p.Close()
	batch := make([]*client.Message, 96)
	for i := range batch {
		batch[i] = &client.Message{Topic: "small", Body: make([]byte, 100)}
	}
	sent, err := p.SendBatch(c.t.Context(), batch)
	require.NoError(c.t, err)
	return (positionOf(c.t, sent[95])-positionOf(c.t, sent[0]))/95 < 120
}

func positionOf(t *testing.T, s client.Sent) message.Position {
	n, err := strconv.ParseInt(s.OffsetID[len(s.OffsetID)-16:], 16, 64)
	require.NoError(t, err)
	return message.Position(n)
}

func TestANewServerPacksAndAnOldOneWhenItIsTold(t *testing.T) {
	t.Parallel()
	fresh := startConfigured(t, nil, "")
	require.GreaterOrEqual(t, fresh.format(), entry.FormatPacked)
	require.True(t, fresh.packs())
	fresh.restart("")
	require.True(t, fresh.packs())
	fresh.restart("packed-records=off")
	require.False(t, fresh.packs())

	old := startConfigured(t, nil, "packed-records=off\ncompress-after=off")
	require.False(t, old.packs())
	old.restart("")
	require.False(t, old.packs())
	require.Less(t, old.format(), entry.FormatPacked)
	old.set("packed-records", "on")
	require.Eventually(t, old.packs, time.Minute, 100*time.Millisecond)
	require.Equal(t, entry.FormatPacked, old.format())
}

// The messages fill several segments. They are read from the ring, and after a restart from the files.
func TestEveryReaderGetsThePackedMessagesThatWereSent(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, nil, "durability=async\nring-bytes=4MiB\n")
	require.NoError(t, c.admin.PutTopic(t.Context(), "T", admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite}))
	p, err := c.client().Producer(client.Compress(client.LZ4, 2000))
	require.NoError(t, err)
	sizes := []int{1, 100, 1024, 1025, 1900, 3000}
	messages, sent := make([]client.Message, 12_000), make([]client.Sent, 12_000)
	for i := range messages {
		messages[i] = client.Message{Topic: "T", Flag: int32(i), Tag: fmt.Sprint("tag", i%7), Body: bytes.Repeat([]byte{byte(i)}, sizes[i/500%len(sizes)])}
		if i/3000 == 1 {
			messages[i].OrderKey = fmt.Sprint(i % 5)
		}
		p.SendAsync(t.Context(), &messages[i], func(s client.Sent, err error) {
			sent[i] = s
			if err != nil {
				t.Error(err)
			}
		})
	}
	p.Close()
	requireSent := func(flag int32, queue int, offset int64, id, tag string, body []byte) {
		m, s := &messages[flag], &sent[flag]
		if queue != s.Queue.ID || offset != s.Offset || id != s.ID || tag != m.Tag || !bytes.Equal(body, m.Body) {
			t.Fatalf("message %d was sent as %+v, and read as %s with %s and %d bytes at %d/%d", flag, s, id, tag, len(body), queue, offset)
		}
	}
	for round, memory := range []client.ConsumerOption{client.BufferTotal(256 << 10), client.ReuseMemory(), client.BufferTotal(256 << 20)} {
		puller, err := c.client().Puller(fmt.Sprint("G", round), client.FromFirst(), client.Subscribe("T", ""), memory)
		require.NoError(t, err)
		for left := len(messages); left > 0; {
			got, err := puller.Poll(t.Context(), 1000)
			require.NoError(t, err)
			for _, d := range got {
				requireSent(d.Flag, d.Queue.ID, d.Offset, d.ID(), d.Tag(), d.Body)
			}
			left -= len(got)
		}
		require.NoError(t, puller.Close())

		route, err := c.admin.Route(t.Context(), "T")
		require.NoError(t, err)
		count := 0
		for _, q := range route.ReadQueues() {
			for pulled := (admin.Pulled{Max: 1}); pulled.Next < pulled.Max; count += len(pulled.Messages) {
				pulled, err = c.admin.Pull(t.Context(), q, pulled.Next, 700, "*", 0)
				require.NoError(t, err)
				for _, m := range pulled.Messages {
					requireSent(m.Flag, int(q.ID), m.Offset, m.ID, m.Tag, m.Body)
					require.EqualValues(t, positionOf(t, sent[m.Flag]), m.Position)
				}
			}
		}
		require.Equal(t, len(messages), count)

		for i := 1; i < len(sent); i += 97 {
			m, err := c.admin.ByID(t.Context(), "T", sent[i].OffsetID)
			require.NoError(t, err)
			requireSent(int32(i), int(m.Queue.ID), m.Offset, m.ID, m.Tag, m.Body)
			for pos := m.Position + 1; pos < m.Position+12; pos++ {
				_, err := c.admin.ByID(t.Context(), "T", fmt.Sprintf("%s%016X", m.OffsetID[:len(m.OffsetID)-16], pos))
				require.Error(t, err)
			}
		}
		require.Zero(t, c.Broker().Shard().Log().DamagedBytes(), "a made-up position marks nothing")
		c.restart("durability=async\nring-bytes=4MiB\n")
	}
}

func TestOneServerPacksSingleSendsOnlyWhenItIsTold(t *testing.T) {
	t.Parallel()
	for setting, packs := range map[string]bool{"auto": false, "on": true} {
		c := startConfigured(t, nil, "packed-records="+setting)
		require.NoError(t, c.admin.PutTopic(t.Context(), "T", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite}))
		var frames []byte
		for i := range int32(50) { // in one write, so that they share an entry
			send := protocol.Command{Code: protocol.ReqSendMessageV2, Opaque: i, Body: make([]byte, 100)}
			for _, field := range []string{"aP", "bT", "cTBW102", "d1", "e0", "f0", "g1", "h0"} {
				send.Ext.Set(field[:1], field[1:])
			}
			frames = send.Append(frames)
		}
		route, err := c.admin.Route(t.Context(), "T")
		require.NoError(t, err)
		conn, err := net.Dial("tcp", route.Brokers[0].Addr)
		require.NoError(t, err)
		_, err = conn.Write(frames)
		require.NoError(t, errors.Join(err, conn.(*net.TCPConn).CloseWrite()))
		_, err = io.Copy(io.Discard, conn)
		require.NoError(t, errors.Join(err, conn.Close()))
		pulled, err := c.admin.Pull(t.Context(), route.ReadQueues()[0], 0, 50, "*", 0)
		require.NoError(t, err)
		require.Len(t, pulled.Messages, 50)
		require.Equal(t, packs, (pulled.Messages[49].Position-pulled.Messages[0].Position)/49 < 200, setting)
	}
}
