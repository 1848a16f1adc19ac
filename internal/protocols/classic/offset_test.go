package classic_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Codes 30, 31 and 32.
func TestTheBoundsOfAQueueAreTold(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.makeTopic("T", 2)
		for range 3 {
			c.mustSend("T", 1, "x", "")
		}
		ask := func(code int32, topic string, queue int, field string) string {
			return value(c.ok(code, ext{"topic": topic, "queueId": queue}, nil), field)
		}
		require.Equal(t, "3", ask(protocol.ReqGetMaxOffset, "T", 1, "offset"))
		require.Equal(t, "0", ask(protocol.ReqGetMinOffset, "T", 1, "offset"))
		stored := c.read("T", 1, 0)[0].StoreTime
		require.Equal(t, fmt.Sprint(stored), ask(protocol.ReqGetEarliestMsgStoretime, "T", 1, "timestamp"))
		for _, queue := range []struct {
			topic string
			id    int
		}{{"T", 0}, {"T", 7}, {"T", -1}, {"Nothing", 0}} {
			require.Equal(t, "0", ask(protocol.ReqGetMaxOffset, queue.topic, queue.id, "offset"))
			require.Equal(t, "0", ask(protocol.ReqGetMinOffset, queue.topic, queue.id, "offset"))
			require.Equal(t, "-1", ask(protocol.ReqGetEarliestMsgStoretime, queue.topic, queue.id, "timestamp"))
		}
	})
}

// C159: asking makes nothing.
func TestC159QuestionsMakeNothing(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	_, topics, _ := r.b.Registry.Topics()
	c.call(protocol.ReqGetMaxOffset, ext{"topic": "Nothing", "queueId": 0}, nil)
	c.call(protocol.ReqSearchOffsetByTimestamp, ext{"topic": "Nothing", "queueId": 0, "timestamp": 1}, nil)
	c.call(protocol.ReqQueryConsumerOffset, ext{"consumerGroup": "Nobody", "topic": "Nothing", "queueId": 0}, nil)
	c.call(protocol.ReqGetTopicStatsInfo, ext{"topic": "Nothing"}, nil)
	c.call(protocol.ReqGetConsumeStats, ext{"consumerGroup": "Nobody"}, nil)
	_, after, _ := r.b.Registry.Topics()
	require.Equal(t, topics, after)
	_, ok := r.b.Group("Nobody")
	require.False(t, ok)
}

// Code 29; C140, C141.
func TestC140C141AnOffsetIsFoundByTime(t *testing.T) {
	clock := new(settableClock)
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }})
	c := r.client(t)
	c.makeTopic("T", 2)
	for _, at := range []int64{1000, 2000, 3000} {
		clock.set(at)
		var members []batchMember
		for range 10 {
			members = append(members, batchMember{0, "x", ""})
		}
		c.ok(protocol.ReqSendBatchMessage, batchFields("T", 0, ""), batch(members...))
	}
	search := func(topic string, queue int, at int64, boundary string) string {
		f := ext{"topic": topic, "queueId": queue, "timestamp": at}
		if boundary != "" {
			f["boundaryType"] = boundary
		}
		return value(c.ok(protocol.ReqSearchOffsetByTimestamp, f, nil), "offset")
	}
	for _, test := range []struct {
		at           int64
		lower, upper string
	}{
		{-1, "0", "0"}, {0, "0", "0"}, {999, "0", "0"}, {1000, "0", "9"}, {1001, "10", "9"}, {1999, "10", "9"}, {2000, "10", "19"},
		{2001, "20", "19"}, {3000, "20", "29"}, {3001, "30", "29"}, {1 << 62, "30", "29"},
	} {
		require.Equal(t, test.lower, search("T", 0, test.at, ""), "first at %d or later", test.at)
		require.Equal(t, test.lower, search("T", 0, test.at, "lower"))
		require.Equal(t, test.upper, search("T", 0, test.at, "UPPER"), "last at %d or earlier", test.at)
	}
	require.Equal(t, "0", search("T", 1, 2000, ""), "an empty queue")
	require.Equal(t, "0", search("T", 9, 2000, ""))
	require.Equal(t, "0", search("Nothing", 0, 2000, "UPPER"))
}

func resetFields(group, topic string, queue int, offset, timestamp int64) ext {
	return ext{"group": group, "topic": topic, "queueId": queue, "offset": offset, "timestamp": timestamp, "isForce": true}
}

// Where a reset goes.
func TestAResetGoesWhereItIsTold(t *testing.T) {
	clock := new(settableClock)
	r := start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }})
	c := r.client(t)
	c.putTopic("T", 3, 4, 6)
	c.makeGroup("G", nil)
	for i := range 3 {
		clock.set(int64(1000 * (i + 1)))
		for q := range 2 {
			c.mustSend("T", q, "x", "")
		}
	}
	for _, test := range []struct {
		name   string
		fields ext
		code   int32
		want   map[int]int64
	}{
		{"unknown topic", resetFields("G", "Nothing", 0, 1, 0), 17, nil},
		{"unknown group", resetFields("Nobody", "T", 0, 1, 0), 26, nil},
		{"offset below the smallest", resetFields("G", "T", 0, -5, 1000), 1, nil},
		{"offset of one queue", resetFields("G", "T", 1, 2, 0), 0, map[int]int64{1: 2}},
		{"the end", resetFields("G", "T", 1, 3, 0), 0, map[int]int64{1: 3}},
		{"one beyond the end", resetFields("G", "T", 1, 4, 0), 0, map[int]int64{1: 4}},
		{"two beyond the end", resetFields("G", "T", 1, 5, 0), 1, nil},
		{"no such queue", resetFields("G", "T", 4, 0, 0), 1, nil},
		{"time for one queue", resetFields("G", "T", 1, -1, 2000), 0, map[int]int64{1: 1}},
		{"time for all read queues", resetFields("G", "T", -1, -1, 2000), 0, map[int]int64{0: 1, 1: 1, 2: 0}},
		{"time in the past", resetFields("G", "T", -1, -1, 1), 0, map[int]int64{0: 0, 1: 0, 2: 0}},
		{"time in the future", resetFields("G", "T", -1, -1, 9999), 0, map[int]int64{0: 3, 1: 3, 2: 0}},
		{"skip everything", resetFields("G", "T", -1, -1, -1), 0, map[int]int64{0: 3, 1: 3, 2: 0}},
		{"without queue and offset", ext{"group": "G", "topic": "T", "timestamp": 2000, "isForce": false}, 0, map[int]int64{0: 1, 1: 1, 2: 0}},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := c.call(protocol.ReqInvokeBrokerToResetOffset, test.fields, nil)
			require.Equal(t, test.code, a.Code, a.Remark)
			if test.code != 0 {
				require.NotEmpty(t, a.Remark)
				return
			}
			var body protocol.ResetOffsetBody
			require.NoError(t, protocol.ParseJSON(a.Body, &body))
			got := map[int]int64{}
			for q, at := range body.OffsetTable {
				got[int(q.QueueId)] = at
				c.requireCommitted("G", "T", int(q.QueueId), at)
			}
			require.Equal(t, test.want, got)
		})
	}
}

// A C++ tool gets the list form.
func TestAResetOfACPPToolIsAnsweredInItsForm(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.makeGroup("G", nil)
	c.language = protocol.LanguageCPP
	a := c.ok(protocol.ReqInvokeBrokerToResetOffset, resetFields("G", "T", -1, -1, -1), nil)
	require.JSONEq(t, `{"offsetTable":[{"brokerName":"broker-a","offset":0,"queueId":0,"topic":"T"}]}`, string(a.Body))
}

// C160, quirk 6: offsets go with their group if that is asked for, by the word of either generation of tools.
func TestC160OffsetsGoWithTheirGroupWhenAsked(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "x", "")
	for _, test := range []struct {
		fields ext
		code   int32
	}{{ext{}, 0}, {ext{"cleanOffset": false}, 0}, {ext{"cleanOffset": true}, 22}, {ext{"removeOffset": true}, 22}} {
		require.Equal(t, int32(0), c.commit("G", "T", 0, 1).Code)
		test.fields["groupName"] = "G"
		c.ok(protocol.ReqDeleteSubscriptiongroup, test.fields, nil)
		require.Equal(t, test.code, c.committed("G", "T", 0).Code, "%v", test.fields)
	}
}

// Code 43.
func TestAllOffsetsAreTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 3)
	for q := range 3 {
		c.mustSend("T", q, "x", "")
	}
	c.commit("G", "T", 0, 1)
	c.commit("G", "T", 2, 1)
	c.commit("H", "T", 0, 0)
	a := c.ok(protocol.ReqGetAllConsumerOffset, nil, nil)
	var body protocol.ConsumerOffsets
	require.NoError(t, protocol.ParseJSON(a.Body, &body))
	require.Equal(t, map[string]map[int32]int64{"T@G": {0: 1, 2: 1}, "T@H": {0: 0}}, body.OffsetTable)
}

// twoMembers has group G with two members, and ten messages in the one queue of topic T.
func twoMembers(t *testing.T) (r *rig, one, two *client) {
	r = start(t, rigOptions{})
	one, two = r.client(t), r.client(t)
	one.makeTopic("T", 1)
	for i := range 10 {
		one.mustSend("T", 0, fmt.Sprint(i), "")
	}
	one.join("c1", "G", "T")
	two.join("c2", "G", "T")
	return r, one, two
}

func TestCommitsCountInTheOrderOfTheirConnection(t *testing.T) {
	r, one, _ := twoMembers(t)
	for _, offset := range []int{9, 2, 8, 1, 7, 3} {
		one.oneway(protocol.ReqUpdateConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0, "commitOffset": offset}, nil)
	}
	one.mustSend("T", 0, "behind them", "")
	r.restart()
	r.client(t).requireCommitted("G", "T", 0, 3)
}

// A client that stops commits one-way and closes at once, which resets the connection if an answer is unread.
func TestTheLastCommitOfAConnectionThatIsResetCounts(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.makeGroup("G", nil)
		for i := range 20 {
			c.mustSend("T", 0, strings.Repeat("x", 10_000), "")
			conn, err := net.Dial("tcp", r.addr)
			require.NoError(t, err)
			pull := c.command(protocol.ReqPullMessage, pullFields("G", "T", 0, 0, nil), nil).Append(nil)
			_, err = conn.Write(pull)
			require.NoError(t, err)
			_, err = conn.Read(make([]byte, 1))
			require.NoError(t, err)
			last := c.command(protocol.ReqUpdateConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0, "commitOffset": i + 1}, nil)
			_, err = conn.Write(last.Append([]byte(strings.Repeat(string(pull), 5))))
			require.NoError(t, err)
			conn.Close()
			eventually(t, func() bool { return value(c.committed("G", "T", 0), "offset") == fmt.Sprint(i+1) }, "it is read although no answer can be written")
		}
	})
}

// cut starts a broker whose power is cut when its queue has 4 messages on the disk and 10 in all. Afterwards
// the queue has n new messages behind the 4.
func cut(t *testing.T, n int) *rig {
	t.Helper()
	r := &rig{t: t, fs: vfs.NewCrashableMem()}
	r.open()
	t.Cleanup(func() { r.stop() })
	c := r.client(t)
	c.makeTopic("T", 1)
	for i := range 4 {
		c.mustSend("T", 0, fmt.Sprint("old ", i), "")
	}
	require.NoError(t, r.b.Shard().Log().Sync())
	disk := r.fs.CrashClone(vfs.CrashCloneCfg{})
	for i := range 6 {
		c.mustSend("T", 0, fmt.Sprint("lost ", i), "")
	}
	r.stop()
	r.fs = disk
	r.open()
	c = r.client(t)
	for i := range n {
		require.Equal(t, int64(4+i), c.mustSend("T", 0, fmt.Sprint("new ", i), ""), "offsets are given a second time")
	}
	return r
}

var plain = ext{"sysFlag": 0, "subVersion": 1}

// Who was told an offset since the start may go there.
func TestASeekAfterAPowerCutIsNotDisturbed(t *testing.T) {
	r := cut(t, 15)
	ask := ext{"topic": "T", "queueId": 0}
	for i, told := range []func(c *client) int64{
		func(c *client) int64 { return number(t, c.ok(protocol.ReqGetMaxOffset, ask, nil), "offset") },
		func(c *client) int64 {
			return number(t, c.ok(protocol.ReqSearchOffsetByTimestamp, ext{"topic": "T", "queueId": 0, "timestamp": int64(1) << 50, "boundaryType": "UPPER"}, nil), "offset")
		},
		func(c *client) int64 {
			require.Equal(t, int32(0), c.commit("G", "T", 0, number(t, c.ok(protocol.ReqGetMaxOffset, ask, nil), "offset")).Code)
			return number(t, c.committed("G", "T", 0), "offset")
		},
		func(c *client) int64 {
			c.pull("G", "T", 0, 1, plain)
			return 12
		},
	} {
		c := r.client(t)
		c.join(fmt.Sprint("new", i), "G", "T")
		at := told(c)
		require.Greater(t, at, int64(4))
		a := c.pull("G", "T", 0, at, plain)
		require.NotEqual(t, int32(21), a.Code, "%d: sent from %d to %s", i, at, value(a, "nextBeginOffset"))
	}
}
