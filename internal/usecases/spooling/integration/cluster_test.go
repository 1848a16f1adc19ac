// Package integration_test tests spools on whole servers. Beside the internal tests of package spooling, it would make Go compile the server again.
package integration_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/spooling"
	"github.com/metaqio/metaq/metaqtest"
)

const available = "consistency=available"

type object = map[string]any

func apiOf(address string) *apiclient.Client {
	return &apiclient.Client{Address: address, Timeout: time.Minute}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, done, 2*time.Minute, 10*time.Millisecond, what)
}

func report(t *testing.T, api *apiclient.Client) (r spooling.Report) {
	_ = api.Do(t.Context(), http.MethodGet, "/cluster/spools", nil, &r) // the caller waits for what it needs
	return r
}

// cutOff partitions a node, and waits until it knows no leader.
func cutOff(t *testing.T, c *metaqtest.Cluster, n *metaqtest.Node, api *apiclient.Client) {
	c.WaitHealthy()
	n.Partition()
	await(t, "the node notices", func() bool { return len(report(t, api).Missing) == len(c.Shards()) })
}

// awaitDelivery returns the newest partition once nothing of it waits.
func awaitDelivery(t *testing.T, api *apiclient.Client) (p spooling.Partition) {
	await(t, "the delivery", func() bool {
		r := report(t, api)
		if len(r.Partitions) > 0 {
			p = r.Partitions[0]
		}
		return p.Kept > 0 && p.Waiting == 0 && len(r.Missing)+len(r.Unreported) == 0
	})
	return p
}

func bodies(c *metaqtest.Cluster, topic string) (all []string) {
	for _, m := range c.Messages(topic) {
		all = append(all, string(m.Body))
	}
	return all
}

func post(t *testing.T, api *apiclient.Client, topic string, messages ...object) (messaging.Sent, error) {
	var page struct{ Items []messaging.Outcome }
	if err := api.Do(t.Context(), http.MethodPost, "/topics/"+topic+"/batch", object{"messages": messages}, &page); err != nil {
		return messaging.Sent{}, err
	}
	return *page.Items[0].Sent, nil
}

func page(t *testing.T, n *metaqtest.Node, path string) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+path, nil)
	require.NoError(t, err)
	answer, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	return string(body)
}

func sendByGRPC(t *testing.T, address, topic, body string) v2.Code {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	a, err := v2.NewMessagingServiceClient(conn).SendMessage(metadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "test"), &v2.SendMessageRequest{
		Messages: []*v2.Message{{Topic: &v2.Resource{Name: topic}, Body: []byte(body), SystemProperties: &v2.SystemProperties{MessageId: "ID1", MessageType: v2.MessageType_NORMAL}}},
	})
	require.NoError(t, err)
	return a.GetStatus().GetCode()
}

func sendByClassic(t *testing.T, address, topic, properties, body string, sign *protocol.Credentials) *protocol.Command {
	conn, err := remoting.Dial(t.Context(), address, remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer conn.Close()
	request := &protocol.Command{Code: protocol.ReqSendMessageV2, Version: protocol.ServerVersion, Body: []byte(body)}
	(&protocol.SendMessageRequest{ProducerGroup: []byte("P"), Topic: []byte(topic), DefaultTopic: []byte("TBW102")}).EncodeShort(&request.Ext)
	request.Ext.Set("i", properties)
	if sign != nil {
		sign.Sign(request)
	}
	a, err := conn.Call(t.Context(), request)
	require.NoError(t, err)
	return a
}

func TestACutOffNodeKeepsSendsOfAllProtocols(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	c.CreateTopic("open", 2, available, "limit.size=1KiB")
	c.CreateTopic("doomed", 1, available)
	c.CreateTopic("strict", 1)
	n := c.Nodes()[2]
	api, others := apiOf(n.Addr()), apiOf(c.Nodes()[0].Addr())
	cutOff(t, c, n, api)

	a := sendByClassic(t, n.Addr(), "open", "", "classic", nil)
	require.EqualValues(t, protocol.RespSlaveNotAvailable, a.Code, a.Remark)
	require.Equal(t, v2.Code_OK, sendByGRPC(t, n.Addr(), "open", "grpc"))
	sent, err := post(t, api, "open", object{"body": "http 1"}, object{"body": "http 2"})
	require.NoError(t, err)
	require.True(t, sent.Spooled)
	_, err = post(t, api, "open", object{"body": "delayed", "delay_ms": time.Hour.Milliseconds()})
	require.NoError(t, err)
	_, err = post(t, api, "doomed", object{"body": "too late"})
	require.NoError(t, err)

	own, err := client.New(n.Addr()) // it gets its first route from the node that is cut off
	require.NoError(t, err)
	defer own.Close()
	producer, err := own.Producer()
	require.NoError(t, err)
	all, err := producer.SendBatch(t.Context(), []*client.Message{{Topic: "open", Body: []byte("go 1")}, {Topic: "open", Body: []byte("go 2")}})
	require.NoError(t, err)
	require.True(t, all[1].Spooled && all[1].Unsafe && all[1].Offset == -1, "%+v", all)

	for properties, text := range map[string]string{
		"__SHARDINGKEY\x01k\x02": "order key", "TRAN_MSG\x01true\x02PGROUP\x01P\x02": "transaction", "DELAY\x01soon\x02": "not a number",
	} {
		a := sendByClassic(t, n.Addr(), "open", properties, "refused", nil)
		require.NotEqualValues(t, protocol.RespSlaveNotAvailable, a.Code)
		require.Contains(t, a.Remark, text)
	}
	require.Contains(t, sendByClassic(t, n.Addr(), "open", "", strings.Repeat("x", 2000), nil).Remark, "limit.size")
	require.EqualValues(t, protocol.RespServiceNotAvailable, sendByClassic(t, n.Addr(), "strict", "", "refused", nil).Code)
	require.EqualValues(t, 8, report(t, api).Partitions[0].Waiting)
	require.Equal(t, []string{n.Addr()}, report(t, others).Unreported)

	await(t, "the deletion", func() bool { return others.Do(t.Context(), http.MethodDelete, "/topics/doomed", nil, nil) == nil })
	c.Advance(2 * time.Hour) // the delay is over before the partition is
	n.Restart()
	await(t, "the start", func() bool { return len(report(t, api).Partitions) > 0 })
	_, err = post(t, api, "open", object{"body": "restarted"})
	require.NoError(t, err)
	n.Vanish()
	n.Restart()
	n.Heal()
	p := awaitDelivery(t, others)
	require.Equal(t, []int64{9, 8, 1, 0}, []int64{p.Kept, p.Delivered, p.Refused, p.Lost})
	require.Equal(t, []string{n.Addr()}, p.Nodes)
	require.Contains(t, p.Refusals()[0], "doomed does not exist")
	await(t, "the delayed message", func() bool { return slices.Contains(bodies(c, "open"), "delayed") })
	require.ElementsMatch(t, []string{"classic", "grpc", "http 1", "http 2", "delayed", "go 1", "go 2", "restarted"}, bodies(c, "open"))
	require.Equal(t, []string{"too late"}, bodies(c, spooled.RefusedTopic))
	require.Empty(t, c.Messages("strict"))
	await(t, "the console's report", func() bool { return strings.Contains(page(t, n, "/console/nodes"), "doomed does not exist") })
	await(t, "the metric", func() bool { return strings.Contains(page(t, n, "/metrics"), "metaq_spool_delivered_messages_total 8") })
}

func TestAFullSpoolRefusesAndLeavesAReserve(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "1"), metaqtest.Setting("spool-bytes", "100KiB"))
	c.CreateTopic("busy", 1, available)
	c.CreateTopic("quiet", 1, available)
	n := c.Leader("")
	api := apiOf(n.Addr())
	cutOff(t, c, n, api)
	var kept []string
	for i := 0; ; i++ {
		body := fmt.Sprintf("%4000d", i)
		if _, err := post(t, api, "busy", object{"body": body}); err != nil {
			require.ErrorContains(t, err, "spool-bytes")
			break
		}
		kept = append(kept, body)
		require.Less(t, i, 25)
	}
	_, err := post(t, api, "quiet", object{"body": fmt.Sprintf("%4000d", 0)})
	require.NoError(t, err)
	n.Heal()
	require.EqualValues(t, len(kept)+1, awaitDelivery(t, api).Delivered)
	require.Equal(t, kept, bodies(c, "busy"))
}

func TestAccessRulesApplyOnBothSides(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "1"), metaqtest.Setting("initial-user", `{"username":"root","password":"secret"}`))
	c.CreateTopic("open", 1, available)
	n, other := c.Nodes()[2], c.Nodes()[0]
	administer := func(code int32, body string, field ...string) {
		await(t, protocol.ReqName(code), func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			conn, err := remoting.Dial(t.Context(), other.Addr(), remoting.ClientOptions{Timeout: time.Minute})
			require.NoError(t, err)
			defer conn.Close()
			request := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: []byte(body)}
			request.Ext.Set(field[0], field[1])
			a, err := conn.Call(ctx, request)
			return err == nil && a.Code == protocol.RespSuccess
		})
	}
	for _, user := range []string{"shop", "leaver", "reader"} {
		administer(protocol.ReqAuthCreateUser, `{"password":"secret"}`, "username", user)
	}
	for _, user := range []string{"shop", "leaver"} {
		administer(protocol.ReqAuthCreateAcl, `{"policies":[{"entries":[{"resource":"Topic:open","actions":["Pub"],"decision":"Allow"}]}]}`, "subject", "User:"+user)
	}
	root := &apiclient.Client{Address: n.Addr(), Timeout: time.Minute, AccessKey: "root", SecretKey: "secret"}
	cutOff(t, c, n, root)
	send := func(user, secret string) int32 {
		return sendByClassic(t, n.Addr(), "open", "", user, &protocol.Credentials{AccessKey: user, SecretKey: secret, SecurityToken: protocol.EnforceKey}).Code
	}
	require.EqualValues(t, protocol.RespNoPermission, send("shop", "wrong"))
	require.EqualValues(t, protocol.RespNoPermission, send("reader", "secret"))
	require.EqualValues(t, protocol.RespSlaveNotAvailable, send("shop", "secret"))
	administer(protocol.ReqAuthDeleteUser, "", "username", "leaver")
	require.EqualValues(t, protocol.RespSlaveNotAvailable, send("leaver", "secret"))
	n.Heal()
	require.EqualValues(t, 1, awaitDelivery(t, root).Refused)
	require.Equal(t, []string{"shop"}, bodies(c, "open"))
	require.Equal(t, []string{"leaver"}, bodies(c, spooled.RefusedTopic))
}

func TestOrderAndTransactionsExcludeAvailability(t *testing.T) {
	t.Parallel()
	api := apiOf(metaqtest.Start(t).Addr())
	create := func(name string, order bool, attribute, value string) error {
		return api.Do(t.Context(), http.MethodPost, "/topics", object{"name": name, "ordered": order, "attributes": object{"consistency": "available", attribute: value}}, nil)
	}
	require.ErrorContains(t, create("T", true, "importance", "low"), "it is ordered")
	require.ErrorContains(t, create("T", false, "message.type", "FIFO"), "it is ordered")
	require.ErrorContains(t, create("T", false, "message.type", "TRANSACTION"), "it is for transactions")
	require.ErrorContains(t, create("T", false, "cleanup.policy", "COMPACTION"), "it is compacted")
	require.ErrorContains(t, create("T", false, "consistency", "eventual"), "strict or available")
	require.NoError(t, create("T", false, "message.type", "DELAY"))
	require.ErrorContains(t, api.Do(t.Context(), http.MethodPatch, "/topics/T", object{"ordered": true}, nil), "it is ordered")
}
