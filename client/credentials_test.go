package client_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/metaqtest"
)

func TestEveryRequestIsSignedWithTheCurrentSecret(t *testing.T) {
	srv := serverWith(t, 1)
	var mu sync.Mutex
	signed := map[string]map[int32]bool{"old": {}, "new": {}, "": {}} // request codes by secret
	watch := tapped(func(cmd *protocol.Command) {
		secret := ""
		for _, s := range []string{"old", "new"} {
			key := protocol.NewSigningKey(s)
			if user, _ := cmd.Ext.Get(protocol.FieldAccessKey); string(user) == "shop" && new(protocol.Signer).Verify(&key, cmd) {
				secret = s
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if !cmd.IsResponse() {
			signed[secret][cmd.Code] = true
		}
	})
	c := quiet(t, srv.Addr(), watch, client.WithCredentials("shop", "old"), client.WithTrace(""))
	p, admin := producer(t, c, always(client.Commit)), must(c.Admin(within(t)))
	send(t, p, "T", "before")
	must(admin.Topics(within(t)))

	c.SetCredentials("shop", "new")
	must(admin.TopicStats(within(t), "T"))
	must(c.Consumer("G", func(ctx context.Context, d *client.Delivery) error {
		if string(d.Body) == "question" {
			return p.Reply(ctx, d, &client.Message{Body: []byte("answer")})
		}
		return client.DeadLetter(nil)
	}, client.Subscribe("T", ""), client.FromFirst(), client.Workers(1)))
	must(p.SendBatch(within(t), []*client.Message{toT("a"), toT(strings.Repeat("large ", 2000))}))
	must(p.SendInTransaction(within(t), toT("half"), func(context.Context, string) error { return nil }))
	must(p.Request(within(t), toT("question")))
	r := must(c.Receiver("R", client.Subscribe("T", ""), client.FromFirst()))
	check(r.Ack(within(t), must(r.Receive(within(t), 1))...))
	check(c.Close())

	require.NotEmpty(t, srv.Messages("RMQ_SYS_TRACE_TOPIC"))
	require.Empty(t, signed[""])
	require.True(t, signed["old"][protocol.ReqSendMessageV2])
	for _, code := range []int32{
		protocol.ReqGetRouteinfoByTopic, protocol.ReqGetTopicStatsInfo, protocol.ReqHeartBeat, protocol.ReqSendMessageV2, protocol.ReqSendBatchMessage,
		protocol.ReqEndTransaction, protocol.ReqPullMessage, protocol.ReqConsumerSendMsgBack, protocol.ReqSendReplyMessageV2, protocol.ReqPopMessage,
	} {
		require.True(t, signed["new"][code], protocol.ReqName(code))
	}
}

func TestADeniedGroupDoesNotStopTheOthersAndResumes(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.Setting("require-authentication", "true"),
		metaqtest.Setting("initial-user", `{"username":"root","password":"root's secret"}`))
	conn := must(remoting.Dial(within(t), srv.Addr(), remoting.ClientOptions{}))
	defer conn.Close()
	asRoot := func(code int32, field, value, body string) {
		cmd := &protocol.Command{Code: code, Body: []byte(body)}
		cmd.Ext.Set(field, value)
		(&protocol.Credentials{AccessKey: "root", SecretKey: "root's secret"}).Sign(cmd)
		require.Empty(t, must(conn.Call(within(t), cmd)).Remark)
	}
	allow := func(resource string) {
		asRoot(protocol.ReqAuthCreateAcl, "subject", "User:shop", `{"policies":[{"entries":[{"resource":"`+resource+`","actions":["Pub","Sub"],"decision":"Allow"}]}]}`)
	}
	asRoot(protocol.ReqAuthCreateUser, "username", "shop", `{"password":"shop's secret"}`)
	allow("Topic:open")
	allow("Group:*")
	send(t, producer(t, quiet(t, srv.Addr(), client.WithCredentials("root", "root's secret"))), "closed", "secret")

	c := quiet(t, srv.Addr(), client.WithCredentials("shop", "a wrong secret"))
	p := producer(t, c)
	_, err := p.Send(within(t), &client.Message{Topic: "open", Body: []byte("x")})
	require.ErrorIs(t, err, client.ErrDenied)
	require.NotErrorIs(t, err, client.ErrUncertain)
	c.SetCredentials("shop", "shop's secret")
	send(t, p, "open", "public")

	denied := puller(t, c, "denied", client.Subscribe("closed", ""), client.FromFirst())
	require.Equal(t, []string{"public"}, polled(t, puller(t, c, "allowed", client.Subscribe("open", ""), client.FromFirst()), 1))
	_, err = must(c.Receiver("popping", client.Subscribe("closed", ""), client.FromFirst())).Receive(within(t), 1)
	require.ErrorIs(t, err, client.ErrDenied)
	allow("Topic:closed")
	require.Equal(t, []string{"secret"}, polled(t, denied, 1))
}
