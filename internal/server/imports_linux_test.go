package server_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/message"
)

// copySome gives the shard the topics T and Compacted, with messages and offsets.
func (r importRig) copySome() {
	t := r.t
	r.define("T", nil)
	r.define("Compacted", map[string]string{entry.AttributeCleanup: entry.Compaction})
	a, b, c := sourceRecord("T", 1000, "a"), sourceRecord("T", 1001, "b"), sourceRecord("T", 1002, "c")
	r.refused("does not follow", "POST ~/copy", encoded(a))
	r.skip("T", 1000)
	r.do("POST ~/copy", encoded(a, b), nil)
	r.skip("T", 1000)
	r.do("POST ~/copy", encoded(a, b, c, c), nil)
	r.refused("its body differs", "POST ~/copy", encoded(sourceRecord("T", 1001, "other")))
	r.refused("cannot be read", "POST ~/copy", encoded(a)[:40])
	r.refused("no queue 0 of topic Unknown", "POST ~/copy", encoded(sourceRecord("Unknown", 0, "a")))
	r.refused("not switched yet", "POST ~/adopt", encoded(sourceRecord("T", 1003, "late")))
	require.Equal(t, []string{"1001: its body differs", "1003: it is missing"}, r.differences(a, sourceRecord("T", 1001, "other"), c, sourceRecord("T", 1003, "d")))

	gaps := encoded(sourceRecord("Compacted", 5, "x"), sourceRecord("Compacted", 6, "y"), sourceRecord("Compacted", 900, "z"))
	r.do("POST ~/copy", gaps, nil)
	r.do("POST ~/copy", gaps, nil)

	for _, step := range [][2]int64{{5000, 1003}, {1001, 1001}} { // not beyond the copy; also backwards
		offsets := imports.ImportedOffsets{Offsets: []importing.Offset{{Group: "G", Place: importing.Place{Topic: "T", Offset: step[0]}}}}
		r.do("POST ~/offsets", offsets, nil)
		require.Equal(t, strconv.FormatInt(step[1], 10), r.committed())
	}
}

func (r importRig) committed() string {
	offset, _ := r.via.at(r.shard).does(r.t, protocol.ReqQueryConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0").Ext.Get("offset")
	return string(offset)
}

// requireCopy looks at what copySome has left.
func (r importRig) requireCopy() {
	r.await("T", "1000 a", "1001 b", "1002 c")
	r.await("Compacted", "5 x", "6 y", "900 z")
	require.Equal(r.t, "1001", r.committed())
	stored := sourceTime.Add(1001 * time.Second)
	then := "from=" + stored.Format(time.RFC3339) + "&until=" + stored.Add(time.Second).Format(time.RFC3339)
	for _, query := range []string{then, then + "&key=b", "id=id-b"} {
		found := r.messages("T", query)
		require.Len(r.t, found, 1, query)
		require.Equal(r.t, "b", found[0].Body)
		require.WithinDuration(r.t, stored, found[0].Stored, 0)
	}
	r.requireNoSends("T")
}

func followerOf(t *testing.T, all []*member) *member {
	leader := awaitPlaces(t, all).Leader
	return all[slices.IndexFunc(all, func(m *member) bool { return m.addr != leader })]
}

func TestAnImportedShardServesOnlyAfterItsSwitch(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	added := newImportRig(t, followerOf(t, all), "east.1")
	taken := added.of("broker-a")
	added.via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Own", "1", "")...)
	added.via.at("broker-b").sends(t, "Own")
	added.refused("messages in topic Own", "POST /imports", added.of("broker-b").source())
	for name, text := range map[string]string{"Own": "has a topic Own", "Broker-B": "differs only in case", "../x": "cannot be the name", "node": "cannot be the name"} {
		added.refused(text, "POST /imports", added.of(name).source())
	}
	require.True(t, added.begin().Made)
	require.False(t, taken.begin().Made)
	awaitPlaces(t, all)
	added.copySome()
	taken.copySome()
	requireClosed := func() {
		for _, m := range all {
			m.awaitQueues(t, "Own", map[string]string{"broker-a": "1/0", "broker-b": "1/6", "broker-c": "1/6"})
			m.awaitQueues(t, "T", map[string]string{"broker-a": "2/0", "east.1": "2/0"})
		}
		added.requireCopy()
		taken.requireCopy()
	}
	requireClosed()
	stopAll(all)
	startMembers(t, all...)
	status := awaitPlaces(t, all)
	requireClosed()
	for _, s := range []int{0, 3} {
		next := all[slices.IndexFunc(all, func(m *member) bool { return m.addr != status.Shards[s].Leader })]
		o := next.cluster.Operator()
		o.Shard = status.Shards[s].Name
		operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, next.addr, false) })
	}
	requireClosed()
	require.EqualValues(t, protocol.RespTopicNotExist, added.names.answers(t, protocol.ReqGetRouteinfoByTopic, "", "topic", "T").Code)

	for _, r := range []importRig{added, taken} {
		r.requireSwitch()
	}
	added.names.awaitQueues(t, "T", map[string]string{"broker-a": "2/6", "east.1": "2/6"})
	for _, r := range []importRig{added, taken} {
		r.do("PATCH ~", imports.ImportChange{Phase: importing.Moved}, nil)
		r.end("finish")
	}
	require.Zero(t, added.count("/imports"))
	until(t, func() error {
		a := added.names.answers(t, protocol.ReqGetRouteinfoByTopic, "", "topic", "T")
		return unless(a.Code == protocol.RespTopicNotExist, string(a.Body))
	})
	operate(t, func(ctx context.Context) (string, error) { return all[0].cluster.Operator().Rebalance(ctx, 5, false) })
	awaitPlaces(t, all)
	require.Equal(t, []string{"broker-a", "broker-b", "broker-c", "east.1", "broker-e"}, all[0].Shards())
	all[1].awaitQueues(t, "T", map[string]string{"broker-a": "2/6", "east.1": "2/6"})
	require.Equal(t, "a", added.messages("T", "")[0].Body)
}

// requireSwitch opens a shard that has what copySome gives it.
func (r importRig) requireSwitch() {
	r.refused("cannot be sweeping next", "PATCH ~", imports.ImportChange{Phase: importing.Sweeping})
	r.refused("still following", "POST ~/finish", nil)
	r.open("T")
	r.refused("no way back", "POST ~/abandon", nil)
	r.refused("not being copied", "POST ~/copy", encoded(sourceRecord("T", 1003, "late")))
	r.requireNoSends("T")
	r.adopt(sourceRecord("T", 1002, "c"), sourceRecord("T", 1003, "late"))
	r.adopt(sourceRecord("T", 1003, "late"), sourceRecord("T", 1004, "later"))
	r.await("T", "1000 a", "1001 b", "1002 c", "1003 late", "1004 later")
	require.Equal(r.t, []string{"1005: it was not taken over"}, r.differences(sourceRecord("T", 1002, "c"), sourceRecord("T", 1004, "later"), sourceRecord("T", 1005, "last")))
	r.do("PATCH ~", imports.ImportChange{Held: &[]string{}}, nil)
	r.via.at(r.shard).sends(r.t, "T")
	require.Equal(r.t, "body", r.messages("T", "")[5].Body)
}

func TestWhatWaitsAtTheSourceIsDeliveredOnce(t *testing.T) {
	t.Parallel()
	m := newMember(t)
	var ahead atomic.Int64
	m.change = func(o *server.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	}
	startMembers(t, m)
	r := newImportRig(t, m, "broker-a")
	r.refused("a single server", "POST /imports", r.of("east").source())
	r.begin()
	r.define("T", nil)
	due := strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10)
	waited := []string{message.PropertyRealTopic, "T", message.PropertyRealQueueID, "0", message.PropertyTimerOutMs, due, message.PropertyTimerDeliverMs, due}
	timer := func(body string) *message.Record { return sourceRecord(message.TopicTimer, 7, body, waited...) }
	r.do("POST ~/copy", encoded(sourceRecord("T", 0, "copied", waited...)), nil)
	r.open()

	r.adopt(sourceRecord("T", 1, "delivered first", waited...))
	for range 2 {
		r.adopt(timer("copied"), timer("delivered first"), timer("parked first"), timer("parked first"), timer("recalled"), timer("only parked"))
	}
	r.adopt(sourceRecord("T", 2, "parked first", waited...))
	r.adopt(sourceRecord(message.TopicTimer, 8, "recalled", append(waited, message.PropertyTimerDeleteKey, "T+id-recalled")...))
	require.Equal(t, 2, r.count("/timers"))
	r.adopt(sourceRecord("T", 3, "together", waited...), timer("together"), timer("reversed"), sourceRecord("T", 4, "reversed", waited...))
	r.adopt(timer("recalled at once"), sourceRecord(message.TopicTimer, 9, "recalled at once", append(waited, message.PropertyTimerDeleteKey, "T+id-recalled at once")...))
	require.Equal(t, 3, r.count("/timers"))

	prepared := []string{message.PropertyRealTopic, "T", message.PropertyRealQueueID, "0", message.PropertyProducerGroup, "P"}
	half := sourceRecord(message.TopicHalf, 0, "decided", append(prepared, message.PropertyHalf, "true")...)
	r.adopt(half)
	r.adopt(half)
	require.Equal(t, 1, r.count("/transactions"))
	r.await("T", "0 copied", "1 delivered first", "2 together")
	committed := sourceRecord("T", 5, "decided", prepared...)
	committed.SysFlag = message.FlagTransactionCommit
	r.adopt(committed)
	r.adopt(committed, half)
	require.Zero(t, r.count("/transactions"))
	require.Empty(t, r.differences(half, committed, timer("only parked")))

	m.stop()
	ahead.Store(int64(2 * time.Hour))
	startMembers(t, m)
	r.await("T", "0 copied", "1 delivered first", "2 together", "3 decided", "4 parked first", "5 only parked", "6 reversed")
	r.adopt(timer("parked first"), timer("recalled"))
	require.Zero(t, r.count("/timers"))
	require.Len(t, r.messages("T", ""), 7)
}

// awaitDropped waits until a node has neither the folder nor the port of a shard, and does not name it.
func (m *member) awaitDropped(t *testing.T, shard string) {
	t.Helper()
	until(t, func() error {
		_, err := os.Stat(filepath.Join(m.data, shard))
		routes := string(m.does(t, protocol.ReqGetBrokerClusterInfo, "").Body)
		return unless(os.IsNotExist(err) && m.at(shard).addr == "" && !strings.Contains(routes, shard) && m.cluster.ShardRecord(shard) == noderecord.ShardRecord{}, m.addr, err, routes)
	})
}

func TestAnAbandonedImportLeavesNothingAndCanBeginAgain(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	var ports sync.Map // the listeners of the first node, by address
	all[0].change = func(o *server.Options) {
		o.Listen = func(network, address string) (net.Listener, error) {
			ln, err := net.Listen(network, address)
			if err == nil {
				ports.Store(ln.Addr().String(), ln)
			}
			return ln, err
		}
	}
	startMembers(t, all...)
	defer stopAll(all)
	r := newImportRig(t, all[0], "east")
	r.via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Own", "1", "")...)
	fill := func(r importRig, body string) {
		r.begin()
		awaitPlaces(t, all)
		r.define("T", nil)
		r.do("POST ~/copy", encoded(sourceRecord("T", 0, body)), nil)
		r.await("T", "0 "+body)
	}
	fill(r, "first")
	require.DirExists(t, filepath.Join(all[0].data, "east"))
	port, _ := ports.Load(all[0].at("east").addr)
	all[2].stop()
	r.end("abandon")
	all[2].join = all
	startMembers(t, all[2])
	for _, m := range all {
		m.awaitDropped(t, "east")
		m.awaitQueues(t, "Own", map[string]string{"broker-a": "1/6", "broker-b": "1/6", "broker-c": "1/6"})
		require.EqualValues(t, protocol.RespTopicNotExist, m.answers(t, protocol.ReqGetRouteinfoByTopic, "", "topic", "T").Code)
	}
	require.ErrorIs(t, port.(*net.TCPListener).SetDeadline(time.Time{}), net.ErrClosed)

	fill(r, "second")
	r.end("abandon")
	fill(r, "third")
	o := all[2].cluster.Operator()
	o.Shard = "east"
	operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, all[2].addr, false) })
	r.await("T", "0 third")

	taken := r.of("broker-b")
	fill(taken, "first")
	taken.end("abandon")
	all[1].awaitQueues(t, "T", map[string]string{"east": "2/0"})
	fill(taken, "second")
}

// alone has a member form a cluster by itself.
func (m *member) alone(t *testing.T) {
	m.change = func(o *server.Options) {
		s, err := server.Settings(map[string]string{"data": m.data, "join": m.addr, "join-nodes": "1"})
		require.NoError(t, err)
		o.Settings.Join, o.Settings.JoinNodes = s.Join, s.JoinNodes
	}
}

func TestAClusterOfOneNodeImportsBrokers(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"empty", "single server"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			m := newMember(t)
			if from != "empty" {
				startMembers(t, m)
				m.sends(t, "Own")
				m.stop()
			}
			m.alone(t)
			startMembers(t, m)
			m.sends(t, "Own")
			r := newImportRig(t, m, "east")
			gone := r.of("gone")
			gone.begin()
			r.begin()
			gone.end("abandon")
			r.copySome()
			m.stop()
			startMembers(t, m)
			r.requireCopy()
			m.awaitDropped(t, "gone")
			r.requireSwitch()
			r.names.awaitQueues(t, "T", map[string]string{"east": "2/6"})
			m.awaitQueues(t, "Own", map[string]string{"broker-a": "2/6"})
			require.Equal(t, from == "empty", m.stored(t, "Own") == "1")
		})
	}
}
