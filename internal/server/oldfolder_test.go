package server_test

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// oldFolder is a copy of a data folder that an earlier program left, and a server on it.
type oldFolder struct {
	t     *testing.T
	data  string
	disk  vfs.FS       // nil: the machine's
	clock atomic.Int64 // ms
	n     *server.Server
	c     *remoting.Client
	stop  func()
}

// openOld opens a copy of an archive in testdata at a moment.
func openOld(t *testing.T, archive string, at int64) *oldFolder {
	t.Helper()
	o := &oldFolder{t: t, data: filepath.Join(t.TempDir(), "data")}
	o.clock.Store(at)
	unpack(t, archive, o.data)
	o.open()
	t.Cleanup(func() { o.stop() })
	return o
}

func unpack(t *testing.T, archive, to string) {
	t.Helper()
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer f.Close()
	z, err := zstd.NewReader(f)
	require.NoError(t, err)
	defer z.Close()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		path := filepath.Join(to, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o755))
			continue
		}
		b, err := io.ReadAll(r)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, b, 0o644))
	}
}

// open starts a server with the default sizes, which are others than those of the program that wrote the folder.
func (o *oldFolder) open() {
	o.t.Helper()
	node := testcluster.NewNode(o.t)
	node.Start(context.Background(), testcluster.Config{
		Settings: map[string]string{"data": o.data, "retention-time": "3650d", "disk-max-use": "100", "disk-stop-use": "100"},
		Configure: func(s *server.Options) {
			s.Disk, s.Now = o.disk, func() time.Time { return time.UnixMilli(o.clock.Load()) }
		},
	})
	o.n = node.WaitOpen()
	var err error
	o.c, err = remoting.Dial(o.t.Context(), node.Addr(), remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(o.t, err)
	o.stop = sync.OnceFunc(func() {
		require.NoError(o.t, o.c.Close())
		node.Close()
	})
}

// pass lets time go by.
func (o *oldFolder) pass(d time.Duration) {
	o.t.Helper()
	o.clock.Add(d.Milliseconds())
	require.NoError(o.t, o.n.Broker().ClockSet(o.t.Context()))
}

func (o *oldFolder) call(code int32, body string, fields ...any) *protocol.Command {
	o.t.Helper()
	cmd := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: []byte(body)}
	for i := 0; i < len(fields); i += 2 {
		cmd.Ext.Set(fields[i].(string), fmt.Sprint(fields[i+1]))
	}
	a, err := o.c.Call(o.t.Context(), cmd)
	require.NoError(o.t, err)
	return a
}

func field(a *protocol.Command, name string) string {
	v, _ := a.Ext.Get(name)
	return string(v)
}

// send sends a message and returns the queue and the offset that it has got.
func (o *oldFolder) send(topic string, queue int, body string, properties ...string) string {
	o.t.Helper()
	var b []byte
	for i := 0; i < len(properties); i += 2 {
		b = message.AppendProperty(b, properties[i], properties[i+1])
	}
	a := o.call(protocol.ReqSendMessage, body, "producerGroup", "P", "topic", topic, "defaultTopic", "TBW102", "defaultTopicQueueNums", 1, "queueId", queue, "sysFlag", 0,
		"bornTimestamp", 1, "flag", 0, "properties", string(b), "reconsumeTimes", 0, "unitMode", false, "batch", false)
	require.Zero(o.t, a.Code, a.Remark)
	return field(a, "queueId") + ":" + field(a, "queueOffset")
}

// read reads a queue as a consumer does, from its first message to its last, as "offset body".
func (o *oldFolder) read(topic string, queue int) (found []string) {
	o.t.Helper()
	next, end := field(o.call(protocol.ReqGetMinOffset, "", "topic", topic, "queueId", queue), "offset"), field(o.call(protocol.ReqGetMaxOffset, "", "topic", topic, "queueId", queue), "offset")
	for next != end {
		a := o.call(protocol.ReqPullMessage, "", "consumerGroup", "reader", "topic", topic, "queueId", queue, "queueOffset", next, "maxMsgNums", 32, "sysFlag", 4,
			"commitOffset", 0, "suspendTimeoutMillis", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG")
		require.NotEqual(o.t, next, field(a, "nextBeginOffset"), "%s %d: %d %s", topic, queue, a.Code, a.Remark)
		next = field(a, "nextBeginOffset")
		for b := a.Body; a.Code == 0 && len(b) > 0; {
			var r message.Record
			n, err := r.Parse(b)
			require.NoError(o.t, err)
			require.NoError(o.t, r.CheckBody())
			found = append(found, fmt.Sprint(r.QueueOffset, " ", string(r.Body)))
			b = b[n:]
		}
	}
	return found
}

// delayed lists what waits for its time, in the order of delivery.
func (o *oldFolder) delayed() (found []string) {
	o.t.Helper()
	l, err := o.n.Broker().Admin(broker.ServerCaller()).Timers(timers.Query{Limit: 100})
	require.NoError(o.t, err)
	for _, p := range l.Timers {
		found = append(found, p.Topic+" after "+time.Duration((p.Due-endOfStory)*1e6).Round(time.Second).String())
	}
	return found
}

func (o *oldFolder) committed(group, topic string, queue int) int {
	o.t.Helper()
	a := o.call(protocol.ReqQueryConsumerOffset, "", "consumerGroup", group, "topic", topic, "queueId", queue, "setZeroIfNotFound", false)
	if a.Code != 0 {
		return -1
	}
	n, err := strconv.Atoi(field(a, "offset"))
	require.NoError(o.t, err)
	return n
}

// endOfStory is when the program that wrote the folders ended, in ms.
const endOfStory = 1_767_607_200_000 + 20*60_000

// TestFoldersOfTheFirstFormat opens what the program at 34f9de6 left, once stopped in order and once killed: everything is there, goes on, and outlives a
// restart. testdata/34f9de6/README.md tells what that is.
func TestFoldersOfTheFirstFormat(t *testing.T) {
	for _, how := range []string{"stopped", "killed"} {
		t.Run(how, func(t *testing.T) {
			o := openOld(t, "testdata/34f9de6/"+how+".tar.zst", endOfStory+1000)
			n, err := daemon.ReadNode(o.data)
			require.NoError(t, err)
			require.Equal(t, 1, n.Format, "nothing needs more yet")
			o.requireMessages()
			o.requireNames()
			o.requireProgress()
			if how == "stopped" {
				require.Equal(t, 3, o.committed("news@member-1", "orders", 0), "of a member of a broadcast group")
			}
			require.Equal(t, []string{"delayed after 5s", "%RETRY%billing after 10s", "delayed after 2h0m0s", "delayed after 479h40m0s", "delayed after 720h0m0s"}, o.delayed())
			o.stop()
			o.open()
			o.requireMessages()
			o.requireProgress()
			o.goOn()
		})
	}
}

// TestMessagesFitIntoTheFilesOfALog: it keeps the size of its files, 1 MiB here, whatever max-message-bytes says.
func TestMessagesFitIntoTheFilesOfALog(t *testing.T) {
	o := openOld(t, "testdata/34f9de6/stopped.tar.zst", endOfStory+1000)
	largest := o.n.Broker().Config().MaxMessageBytes
	require.Greater(t, largest, 900_000)
	require.Less(t, largest, 1<<20)
	require.Equal(t, "0:12", o.send("orders", 0, strings.Repeat("x", largest)))
	a := o.call(protocol.ReqSendMessage, strings.Repeat("x", largest+1), "producerGroup", "P", "topic", "orders", "defaultTopic", "TBW102", "defaultTopicQueueNums", 1,
		"queueId", 0, "sysFlag", 0, "bornTimestamp", 1, "flag", 0, "properties", "", "reconsumeTimes", 0, "unitMode", false, "batch", false)
	require.EqualValues(t, protocol.RespMessageIllegal, a.Code, a.Remark)
	require.Equal(t, "0:13", o.send("orders", 0, "a small one"))
}

// TestTheFirstLockRaisesTheFolder: whose a queue is, is an entry that the program at 34f9de6 does not know, so it has to refuse the folder from then on.
func TestTheFirstLockRaisesTheFolder(t *testing.T) {
	o := openOld(t, "testdata/34f9de6/stopped.tar.zst", endOfStory+1000)
	format := func() int {
		n, err := daemon.ReadNode(o.data)
		require.NoError(t, err)
		return n.Format
	}
	require.Equal(t, "0:12", o.send("orders", 0, "a new one"))
	require.Equal(t, 1, format())
	lock := protocol.LockBatchRequest{ClientId: "c", ConsumerGroup: "billing", MqSet: []protocol.MessageQueue{{BrokerName: "broker-a", Topic: "orders"}}}
	a := o.call(protocol.ReqLockBatchMq, string(protocol.AppendJSON(nil, &lock)))
	require.Zero(t, a.Code, a.Remark)
	o.stop() // owners are written soon, not at once
	require.Equal(t, 2, format())
	o.open()
	require.Equal(t, "0:13", o.send("orders", 0, "another one"))
}

// requireMessages reads every queue with messages, and finds some by their keys.
func (o *oldFolder) requireMessages() {
	o.t.Helper()
	var large []string
	for i := 10; i < 24; i++ {
		large = append(large, fmt.Sprint(i, " ", strings.Repeat("x", 200_000)))
	}
	require.True(o.t, slices.Equal(large, o.read("old", 0)), "what retention left")
	for q := range 4 {
		var want []string
		for i := range 10 {
			want = append(want, fmt.Sprintf("%d order %d", i, 4*i+q))
		}
		want = append(want, [][]string{{"10 batch 0", "11 batch 1"}, {"10 for two devices"}, nil, {"10 the last one"}}[q]...)
		require.Equal(o.t, want, o.read("orders", q))
	}
	for topic, want := range map[string][]string{
		"auto": {"0 made by a send"}, "prices": {"9 price 9", "10 price 10", "11 price 11"}, "failing": {"0 sent back", "1 dead"}, "%DLQ%billing": {"0 dead"},
		"%LMQ%device1": {"0 for two devices"}, "%LMQ%device2": {"0 for two devices"}, "delayed": {"0 after 10 s"}, "txn": {"0 committed"},
		"TRANS_CHECK_MAX_TIME_TOPIC": {"0 given up"}, "pops": {"1 popped, comes again", "2 pop 0", "3 pop 1", "4 pop 2", "5 pop 3"}, "%RETRY%poppers+pops": {"0 popped, comes again"},
	} {
		require.Equal(o.t, want, o.read(topic, 0), topic)
	}
	require.Equal(o.t, []string{"0 first"}, o.read("once", 1))
	require.Empty(o.t, o.read("once", 0))
	for _, key := range []string{"order-0", "order-39"} {
		found, err := o.n.Broker().Admin(broker.ServerCaller()).Query(o.t.Context(), &search.Query{Topic: "orders", Key: key, End: endOfStory * 2, Max: 10})
		require.NoError(o.t, err)
		require.Equal(o.t, 1, found.Count, key)
	}
}

// requireNames looks at topics, groups, and what the name server keeps.
func (o *oldFolder) requireNames() {
	o.t.Helper()
	b := o.n.Broker()
	for _, want := range []entry.Topic{
		{Name: "orders", ReadQueues: 4, WriteQueues: 4, Perm: 6, Order: true, Attributes: map[string]string{"message.type": "NORMAL"}},
		{Name: "once", ReadQueues: 2, WriteQueues: 2, Perm: 6, Attributes: map[string]string{"dedup": "unique-key"}},
		{Name: "prices", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"cleanup.policy": "COMPACTION"}},
		{Name: "closed", ReadQueues: 3, WriteQueues: 2, Perm: 4},
		{Name: "%RETRY%billing", ReadQueues: 2, WriteQueues: 2, Perm: 6},
	} {
		got, _ := b.Topic(want.Name)
		require.True(o.t, want.Equal(&got), "%+v", got)
	}
	billing, news := entry.DefaultGroup("billing"), entry.DefaultGroup("news")
	billing.Orderly, billing.RetryQueues, billing.RetryMaxTimes, billing.Forbidden = true, 2, 3, []string{"closed"}
	news.Attributes = map[string]string{"broadcast.progress": "server"}
	for _, want := range []entry.Group{billing, news, entry.DefaultGroup("audit"), entry.DefaultGroup("last"), entry.DefaultGroup("poppers")} {
		got, _ := b.Group(want.Name)
		require.True(o.t, want.Equal(&got), "%+v", got)
	}
	_, topic := b.Topic("gone")
	_, group := b.Group("gone")
	require.False(o.t, topic || group, "what was deleted stays deleted")
	require.Equal(o.t, []entry.PopMode{{Group: "audit", Topic: "orders", Pop: true, Share: 2}}, b.Admin(broker.ServerCaller()).PopModes())
	require.Equal(o.t, "broker-a:4", field(o.call(protocol.ReqGetKvConfig, "", "namespace", "ORDER_TOPIC_CONFIG", "key", "orders"), "value"))
	require.Contains(o.t, string(o.call(protocol.ReqGetNamesrvConfig, "").Body), "orderMessageEnable=true")
}

// requireProgress looks at what groups have consumed, and at what is undecided.
func (o *oldFolder) requireProgress() {
	o.t.Helper()
	require.Equal(o.t, 2, o.committed("audit", "orders", 0), "where it was set back to")
	require.Equal(o.t, 5, o.committed("billing", "old", 0))
	for q := range 4 {
		require.Equal(o.t, q+1, o.committed("billing", "orders", q))
	}
	require.Equal(o.t, 7, o.committed("last", "orders", 0))
	require.Equal(o.t, 6, o.committed("poppers", "pops", 0))
	open := o.n.Broker().Admin(broker.ServerCaller()).Transactions(0, "", 10).Transactions
	require.Len(o.t, open, 2)
	require.Equal(o.t, []string{"X1", "X3"}, []string{open[0].Key, open[1].Key})
}

// goOn ends everything that was under way, and sends more.
func (o *oldFolder) goOn() {
	o.t.Helper()
	require.Equal(o.t, "1:0", o.send("once", 0, "first", "UNIQ_KEY", "K1"), "it is stored already")
	require.Equal(o.t, "0:0", o.send("once", 0, "second", "UNIQ_KEY", "K2"))
	require.Equal(o.t, "2:10", o.send("orders", 2, "a new one"))
	for _, x := range o.n.Broker().Admin(broker.ServerCaller()).Transactions(0, "", 10).Transactions {
		a := o.call(protocol.ReqEndTransaction, "", "producerGroup", "PG", "tranStateTableOffset", x.Offset, "commitLogOffset", int64(x.Position), "commitOrRollback", 8,
			"fromTransactionCheck", false, "msgId", x.Key, "transactionId", x.Key)
		require.Zero(o.t, a.Code, a.Remark)
	}
	o.pass(31 * 24 * time.Hour)
	require.Empty(o.t, o.delayed())
	o.stop()
	o.open()
	require.Equal(o.t, []string{"0 committed", "1 open, kept", "2 open"}, o.read("txn", 0))
	require.Equal(o.t, []string{"0 after 10 s", "1 in 5 s", "2 in 2 h", "3 in 20 days, kept", "4 in 30 days"}, o.read("delayed", 0))
	require.Equal(o.t, []string{"0 sent back"}, append(o.read("%RETRY%billing", 0), o.read("%RETRY%billing", 1)...))
	require.Equal(o.t, []string{"0 popped, comes again", "1 pop 2", "2 pop 3", "3 popped, kept"}, o.read("%RETRY%poppers+pops", 0))
	require.Equal(o.t, "10 a new one", o.read("orders", 2)[10])
}
