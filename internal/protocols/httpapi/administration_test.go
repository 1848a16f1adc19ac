package httpapi

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/message"
)

// fill sends "0", "1" and so on, over the first two queues of topic T, with the tags "even" and "odd".
func (r *rig) fill(n int) (sent []messaging.Sent) {
	for i := range n {
		line := fmt.Sprintf("POST /topics/T/messages?queue=%d&tag=%s&key=all&key=k%d&property=n=%[3]d", i%2, []string{"even", "odd"}[i%2], i)
		sent = append(sent, ask[messaging.Sent](r, line, fmt.Sprint(i)))
	}
	return sent
}

func (r *rig) receive(query string) []messaging.Delivery {
	r.t.Helper()
	return items[messaging.Delivery](r, "POST /topics/T/receive?group=G&"+query)
}

func (r *rig) ack(got ...messaging.Delivery) {
	for _, d := range got {
		r.do("POST /topics/T/ack?group=G", fmt.Sprintf(`{"receipts":[%q]}`, d.Receipt))
	}
}

func TestTopicsAreCreatedChangedListedAndDeleted(t *testing.T) {
	r := start(t)
	for _, name := range []string{"c", "T", "b", "aB"} {
		r.do("POST /topics", fmt.Sprintf(`{"name":%q,"queues":2,"attributes":{"retention.time":"1h","message.type":"NORMAL"}}`, name))
	}
	r.fill(3)
	require.Len(t, all[manage.TopicSummary](r, "/topics?limit=3"), 4)
	require.Len(t, all[manage.TopicSummary](r, "/topics?limit=1&search=b"), 2)
	require.True(t, items[manage.TopicSummary](r, "GET /topics?system=true&search=TBW")[0].System)
	first := ask[manage.Page[manage.TopicSummary]](r, "GET /topics?limit=2", "")
	usage := first.Items[0].TopicUsage
	require.Positive(t, usage.Bytes)
	require.Equal(t, manage.TopicSummary{Name: "T", Shards: []string{"broker-a"}, Queues: 2, Messages: 3, TopicUsage: usage}, first.Items[0])
	r.do("DELETE /topics/aB", "")
	require.Equal(t, "b", items[manage.TopicSummary](r, "GET /topics?cursor="+first.Next)[0].Name, "the cursor outlives its item")

	r.do("PATCH /topics/T", `{"queues":1001,"writable":false,"attributes":{"retention.time":""}}`)
	topic := ask[manage.Topic](r, "GET /topics/T", "")
	require.Equal(t, manage.TopicConfig{ReadQueues: 1001, WriteQueues: 1001, Readable: true, Attributes: map[string]string{"message.type": "NORMAL"}}, topic.Config)
	require.Equal(t, []any{1, []string{"127.0.0.1"}, int64(2)}, []any{topic.QueuesOmitted, topic.Senders, topic.Queues[0].Max})
	require.WithinDuration(t, time.Now(), topic.Queues[0].LastStored, time.Hour)
	r.refused("403 no-permission", "POST /topics/T/messages", "x")
}

func TestLagHasWhatIsInFlightAndItsAge(t *testing.T) {
	r := start(t)
	sent := r.fill(6)
	got := r.receive("queue=0&max=3&invisible=9h")
	r.ack(got[0], got[2])
	require.Equal(t, "not-yet", items[browse.Consumption](r, "GET /messages/"+at(sent[1].Ref)+"/groups")[0].State, "a worker has just asked")
	r.pass(time.Hour)
	g := ask[manage.Group](r, "GET /groups/G", "")
	require.Equal(t, []int64{4, 1, 1, 1, 3}, []int64{g.Lag, g.Queues[0].Lag, g.Queues[0].InFlight, g.Queues[0].Oldest, g.Queues[1].Lag})
	require.InEpsilon(t, time.Hour.Milliseconds(), g.Queues[0].LagMillis, 0.2)
	for i, state := range []string{"consumed", "offline", "pulled"} {
		require.Equal(t, state, items[browse.Consumption](r, "GET /messages/"+at(sent[i].Ref)+"/groups")[0].State)
	}
	r.receive("queue=1&max=2&ordered=true")
	r.pass(9 * time.Hour)
	require.EqualValues(t, 4, items[manage.GroupSummary](r, "GET /groups")[0].Lag, "a retry counts, once")
}

func TestOffsetsAreResetClonedAndDeleted(t *testing.T) {
	r := start(t)
	r.fill(4)
	r.pass(48 * time.Hour)
	r.fill(2)
	r.do("POST /groups", `{"name":"G"}`)
	for _, step := range []struct {
		to                     string
		skipped, repeated, lag int64
	}{{`"latest"`, 6, 0, 0}, {`"1d"`, 0, 2, 2}, {`"earliest"`, 0, 4, 6}, {`"1","queue":0`, 1, 0, 5}} {
		dry := ask[manage.Moves](r, "POST /groups/G/reset", `{"topic":"T","dry_run":true,"to":`+step.to+"}")
		done := ask[manage.Moves](r, "POST /groups/G/reset", `{"topic":"T","to":`+step.to+"}")
		done.Time = dry.Time // each request works out its age
		require.Equal(t, dry, done)
		require.Equal(t, []int64{step.skipped, step.repeated, step.lag}, []int64{dry.Skipped, dry.Repeated, ask[manage.Group](r, "GET /groups/G", "").Lag}, step.to)
	}
	r.do("POST /groups", `{"name":"H"}`)
	r.do("POST /groups/H/reset", `{"topic":"T","like_group":"G"}`)
	require.Len(t, r.receive("max=32"), 5)
	offsets := all[manage.Progress](r, "/groups/H/offsets/T?limit=3")
	require.Equal(t, []any{8, int64(1)}, []any{len(offsets), offsets[0].Offset})
	r.do("DELETE /groups/H/offsets/T", "")
	r.refused("404 no-offset", "DELETE /groups/H/offsets/T", "")
	r.do("DELETE /groups/H?topics=true", "")
	r.refused("404 topic-not-found", "GET /topics/%25RETRY%25H", "")
}

func TestTimersAreListedAndRecalled(t *testing.T) {
	r := start(t)
	for _, hours := range []string{"3", "1", "2"} {
		r.do("POST /topics/T/messages?key="+hours+"&delay="+hours+"h", hours)
	}
	list := all[deferred.Timer](r, "/timers?limit=1&topic=T")
	require.Len(t, list, 3)
	require.Equal(t, "2", ask[deferred.Timer](r, "GET /timers/"+at(list[1].Ref), "").Keys)
	r.do("DELETE /timers/"+at(list[1].Ref), "")
	r.pass(4 * time.Hour)
	require.ElementsMatch(t, []string{"1", "3"}, bodies(r.receive("max=9")))
}

// classic stores a message in topic T as a classic producer can.
func (r *rig) classic(body []byte, sysFlag int32, properties string) {
	_, err := r.b.Send(r.t.Context(), broker.ServerCaller(), &sending.Request{
		Topic: []byte("T"), DefaultTopic: []byte(message.TopicAutoCreate), Body: body, SysFlag: sysFlag, Properties: []byte(properties), BornTime: math.MaxInt64,
	})
	require.NoError(r.t, err)
}

func TestTransactionsAreListedAndDecided(t *testing.T) {
	r := start(t)
	for _, body := range []string{"kept", "dropped", "open"} {
		r.classic([]byte(body), message.FlagTransactionPrepared, "TRAN_MSG\x01true\x02PGROUP\x01P\x02")
	}
	list := all[deferred.Transaction](r, "/transactions?limit=2")
	require.Len(t, list, 3)
	r.do("POST /transactions/"+at(list[0].Ref)+"/commit", "")
	r.do("POST /transactions/"+at(list[1].Ref)+"/rollback", "")
	r.refused("404 no-transaction", "POST /transactions/"+at(list[1].Ref)+"/commit", "")
	require.Equal(t, []string{"kept"}, bodies(r.receive("max=9")))
	require.Equal(t, "P", ask[deferred.Transaction](r, "GET /transactions/"+at(list[2].Ref), "").Group)
	require.Equal(t, 4, r.open("POST /transactions/"+at(list[2].Ref)+"/resume", "").StatusCode/100, "it was not given up")
}

// member answers as a Java client does.
type member struct{ clients.Peer }

func (member) Addr() netip.AddrPort    { return netip.MustParseAddrPort("127.0.0.1:7") }
func (member) ConsumersChanged(string) {}

func (member) RunningInfo(_ context.Context, _, _ string, stacks bool) (clients.Told, error) {
	return clients.Told{Body: fmt.Appendf(nil, `{"jstack":"<init> %t","mqTable":{{"brokerName":"broker-a","queueId":1,"topic":"T"}:{"cachedMsgCount":3}}}`, stacks)}, nil
}

func (member) ConsumeNow(_ context.Context, m *clients.DirectMessage) (clients.Told, error) {
	return clients.Told{Body: fmt.Appendf(nil, `{"consumeResult":"CR_LATER","remark":%q}`, m.Topic)}, nil
}

func TestClientsAreListedAndAsked(t *testing.T) {
	r := start(t)
	sent := r.fill(2)
	require.NoError(t, r.b.Heartbeat(t.Context(), &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic}, Peer: member{}}, &clients.Heartbeat{
		ClientID: "host@1#2/3", Version: 513, Producers: []string{"P"},
		Consumers: []*clients.Consumer{{Group: "G", Model: clients.Clustering, Subscriptions: []clients.Subscription{{Topic: "T", Type: "TAG", Expression: "*"}}}},
	}))
	require.Len(t, all[manage.Client](r, "/clients?limit=1&search=HOST"), 2)
	require.Equal(t, "P", items[manage.Client](r, "GET /clients?kind=producer")[0].Group)
	g := ask[manage.Group](r, "GET /groups/G", "")
	require.Equal(t, []any{int64(2), "5.5.0"}, []any{g.Lag, g.Clients[0].Version})
	target := "/groups/G/members/" + url.PathEscape(g.Clients[0].ID)
	want := manage.Running{Threads: "<init> true", Queues: []manage.HeldQueue{{Topic: "T", Shard: "broker-a", Queue: 1, Cached: 3}}}
	require.Equal(t, want, ask[manage.Running](r, "GET "+target+"?threads=true", ""))
	require.NotContains(t, r.do("GET "+target, ""), "<")
	consumed := ask[manage.Consumed](r, "POST "+target+"/consume", fmt.Sprintf(`{"shard":"broker-a","position":%d}`, sent[0].Position))
	require.Equal(t, manage.Consumed{Result: "CR_LATER", Remark: "T"}, consumed)
}
