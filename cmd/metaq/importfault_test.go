package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/message"
)

// answerEdit changes the answer to a request.
type answerEdit func(request, answer *protocol.Command)

// fakeSource is a name server and its brokers at one address. It passes requests on to a MetaQ, and changes the answers.
type fakeSource struct {
	t       *testing.T
	address string
	brokers atomic.Pointer[map[string]string] // the masters' addresses, by name
	edit    atomic.Pointer[answerEdit]
}

func newFakeSource(old *live) *fakeSource {
	t := old.t
	names, err := remoting.Dial(t.Context(), old.server, remoting.ClientOptions{Timeout: patienceOfFake})
	require.NoError(t, err)
	answer, err := names.Call(t.Context(), &protocol.Command{Code: protocol.ReqGetBrokerClusterInfo})
	require.NoError(t, err)
	var info protocol.ClusterInfo
	require.NoError(t, protocol.ParseJSON(answer.Body, &info))
	broker, err := remoting.Dial(t.Context(), info.BrokerAddrTable["broker-a"].BrokerAddrs[0], remoting.ClientOptions{Timeout: patienceOfFake})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f := &fakeSource{t: t, address: ln.Addr().String()}
	f.brokers.Store(&map[string]string{"broker-a": f.address})
	f.change(func(_, _ *protocol.Command) {})
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			serving.Go(func() { f.serve(c, names, broker) })
		}
	})
	t.Cleanup(func() { ln.Close(); names.Close(); broker.Close(); serving.Wait() })
	return f
}

const patienceOfFake = time.Minute

func (f *fakeSource) change(edit answerEdit) { f.edit.Store(&edit) }

func (f *fakeSource) serve(c net.Conn, names, broker *remoting.Client) {
	defer c.Close()
	for in := bufio.NewReader(c); ; {
		size, err := in.Peek(4)
		if err != nil {
			return
		}
		frame, request, to := make([]byte, 4+binary.BigEndian.Uint32(size)), new(protocol.Command), broker
		if _, err := io.ReadFull(in, frame); err != nil {
			return
		}
		if err := request.Decode(frame); err != nil {
			f.t.Error(err)
			return
		}
		if request.Code == protocol.ReqGetBrokerClusterInfo || request.Code == protocol.ReqGetNamesrvConfig {
			to = names
		}
		opaque := request.Opaque
		answer, err := to.Call(f.t.Context(), request)
		if err != nil {
			return
		}
		answer.Opaque = opaque
		if request.Code == protocol.ReqGetBrokerClusterInfo {
			editBody(f.t, answer, func(info *protocol.ClusterInfo) {
				clear(info.BrokerAddrTable)
				for name, address := range *f.brokers.Load() {
					info.BrokerAddrTable[name] = protocol.BrokerData{Cluster: "DefaultCluster", BrokerName: name, BrokerAddrs: map[int64]string{0: address}}
				}
			})
		}
		(*f.edit.Load())(request, answer)
		if _, err := c.Write(answer.Append(nil)); err != nil {
			return
		}
	}
}

func editBody[T any](t *testing.T, answer *protocol.Command, edit func(*T)) {
	var body T
	if answer.Code != protocol.RespSuccess {
		return
	}
	if err := protocol.ParseJSON(answer.Body, &body); err != nil {
		t.Error(err)
	}
	edit(&body)
	answer.Body = protocol.AppendJSON(nil, &body)
}

// bounds has the queues that have messages say that they begin and end elsewhere.
func (f *fakeSource) bounds(first, end int64) answerEdit {
	return func(request, answer *protocol.Command) {
		if request.Code == protocol.ReqGetTopicStatsInfo {
			editBody(f.t, answer, func(stats *protocol.TopicStatsTable) {
				for q, o := range stats.OffsetTable {
					if o.MaxOffset > 0 {
						stats.OffsetTable[q] = protocol.TopicOffset{MinOffset: first, MaxOffset: min(o.MaxOffset, end)}
					}
				}
			})
		}
	}
}

func TestImportCheckNamesWhatCannotMove(t *testing.T) {
	old := startLive(t)
	l := startLive(t, func(s *daemon.Settings) { s.Cluster, s.DiskMaxUse = "Taken", 0 })
	old.ok("topic create Taken --queues 1")
	old.ok("topic create east --queues 1")
	old.ok("topic create fixed --queues 1")
	f := newFakeSource(old)
	f.change(func(request, answer *protocol.Command) {
		switch request.Code {
		case protocol.ReqGetAllTopicConfig:
			editBody(t, answer, func(w *protocol.TopicConfigWrapper) {
				w.TopicQueueMappingDetailMap = map[string]protocol.TopicQueueMappingDetail{"fixed": {}}
				w.TopicConfigTable[message.TopicUndelivered] = w.TopicConfigTable["fixed"]
			})
		case protocol.ReqGetBrokerRuntimeInfo:
			editBody(t, answer, func(info *protocol.KVTable) { info.Table["commitLogMaxOffset"] = strconv.Itoa(1 << 30) })
		}
	})
	check := "import rocketmq check --from " + f.address
	l.says(exitFailed, "topic fixed is static", check)
	l.says(exitFailed, "topic Taken: ", check)
	l.says(exitFailed, "topic TIMER_UNDELIVERED_TOPIC has the name of one of MetaQ's own", check)
	check += " --without fixed,Taken,TIMER_UNDELIVERED_TOPIC"
	l.says(exitDone, "topic fixed stays behind", check)

	many := map[string]string{"east": f.address, "East": f.address}
	for i := range 14 {
		many[fmt.Sprint("west-", i)] = f.address
	}
	one := f.brokers.Swap(&many)
	l.says(exitFailed, "the source needs 16 more shards, MetaQ has 1, and the limit is 16", check)
	l.says(exitFailed, "the brokers East and east differ only in case", check)
	l.says(exitFailed, "topic east of west-0 has the name of a broker", check)

	f.brokers.Store(one)
	old.ok("message send --topic east --body one")
	l.says(exitFailed, "a node needs up to 1GiB more", check)
	l.says(exitFailed, "a node needs up to 1GiB more", strings.Replace(check, "check", "follow", 1))
	require.JSONEq(t, "[]", l.ok("import rocketmq status -o json"))
}

func TestImportCountsTheTopicsOfSilentConsumersAsOrdered(t *testing.T) {
	old, l := startLive(t), startLive(t)
	old.ok("topic create orders --queues 1")
	old.ok("group create billing")
	f := newFakeSource(old)
	l.says(exitDone, "has caught up", "import rocketmq follow --until-caught-up --from "+f.address)
	members := func(answering string) answerEdit {
		return func(request, answer *protocol.Command) {
			group, _ := request.Ext.Get("consumerGroup")
			switch member, _ := request.Ext.Get("clientId"); {
			case request.Code == protocol.ReqGetConsumerConnectionList && string(group) == "billing":
				answer.Code, answer.Body = protocol.RespSuccess, []byte(`{"connectionSet":[{"clientId":"one"},{"clientId":"two"}],"subscriptionTable":{"orders":{}}}`)
			case request.Code == protocol.ReqGetConsumerRunningInfo && string(member) == answering:
				answer.Code, answer.Body = protocol.RespSuccess, []byte(`{"properties":{"PROP_CONSUMEORDERLY":"false"}}`)
			}
		}
	}
	const dryRun = "import rocketmq switch --broker broker-a --dry-run"
	f.change(members("nobody"))
	require.Contains(t, l.says(exitDone, "so their topics count as ordered: billing", dryRun), "route poll: orders")
	f.change(members("two"))
	require.NotContains(t, l.says(exitDone, "nothing was changed", dryRun), "orders")
}

func TestImportCountsMessagesThatExpireDuringTheCopy(t *testing.T) {
	old, l := startLive(t), startLive(t)
	old.ok("topic create orders --queues 1")
	old.typing(numberedLines(100), "message send --topic orders --lines -")
	f := newFakeSource(old)
	follow := "import rocketmq follow --until-caught-up --from " + f.address
	f.change(f.bounds(5, 10))
	l.says(exitDone, "has caught up", follow)
	f.change(f.bounds(20, 30))
	l.says(exitDone, "the messages 10 to 19 of queue 0 of topic orders have expired", follow)

	f.change(func(request, answer *protocol.Command) { // after the importer has asked for the bounds
		f.bounds(20, 100)(request, answer)
		if at, _ := request.Ext.Get("queueOffset"); request.Code == protocol.ReqPullMessage && string(at) == "29" {
			answer.Code, answer.Body = protocol.RespPullOffsetMoved, nil
			answer.Ext.Set("nextBeginOffset", "60")
		}
	})
	l.says(exitDone, "the messages 30 to 59 of queue 0 of topic orders have expired", follow)
	var imports []importing.Import
	l.json("import rocketmq status", &imports)
	require.EqualValues(t, 40, imports[0].Progress.Expired)
	f.change(f.bounds(60, 100))
	l.says(exitDone, "no difference in 40 messages", "import rocketmq verify")
}

func TestImportFollowsAFailoverAndNamesLostMessages(t *testing.T) {
	old, other, l := startLive(t), startLive(t), startLive(t)
	for _, source := range []*live{old, other} {
		source.ok("topic create orders --queues 1")
		source.typing(numberedLines(10), "message send --topic orders --lines -")
	}
	first, second, diverged := newFakeSource(old), newFakeSource(old), newFakeSource(other)
	follow := "import rocketmq follow --until-caught-up --from " + first.address
	l.says(exitDone, "has caught up", follow)

	first.brokers.Store(second.brokers.Load())
	second.change(second.bounds(0, 8))
	for _, step := range []string{follow, "import rocketmq check", "import rocketmq switch --broker broker-a --yes"} {
		l.says(exitFailed, "queue 0 of topic orders ends at 8, but was copied up to 10", step)
	}
	first.brokers.Store(diverged.brokers.Load())
	l.says(exitFailed, "message 9 of queue 0 of topic orders is not what was copied", follow)
	l.ok("topic delete orders --broker broker-a --yes")
	l.says(exitDone, "has caught up", follow)
	l.says(exitDone, "no difference in 10 messages", "import rocketmq verify")

	// The master fails after a switch has stopped the consumers, and the next one has the disabled group.
	other.ok("group create billing")
	l.says(exitDone, "has caught up", follow)
	api := apiclient.Client{Address: l.server}
	require.NoError(t, api.Do(t.Context(), http.MethodPatch, "/imports/broker-a", imports.ImportChange{Phase: importing.Switching}, nil))
	diverged.change(func(_, answer *protocol.Command) { answer.Code = protocol.RespSystemError })
	next, enabled := newFakeSource(other), atomic.Bool{}
	next.change(func(request, answer *protocol.Command) {
		switch request.Code {
		case protocol.ReqGetAllSubscriptiongroupConfig:
			answer.Body = []byte(strings.ReplaceAll(string(answer.Body), `"consumeEnable":true`, `"consumeEnable":false`))
		case protocol.ReqUpdateAndCreateSubscriptiongroup:
			enabled.Store(strings.Contains(string(request.Body), `"consumeEnable":true`))
		}
	})
	first.brokers.Store(next.brokers.Load())
	require.Contains(t, l.says(exitDone, "nothing was changed", "import rocketmq switch --broker broker-a --dry-run"), next.address)
	l.says(exitDone, "is abandoned", "import rocketmq abandon --yes")
	require.True(t, enabled.Load())
}
