package server_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// signInTime is how long the server keeps a connection that has not signed in.
const signInTime = 20 * time.Second

// signer is one connection whose requests have credentials.
type signer struct {
	protocol.Credentials
	t       *testing.T
	addr    string
	conn    *remoting.Client
	dialled time.Time
}

func (m *member) signer(t *testing.T, user, secret string) *signer {
	s := &signer{Credentials: protocol.Credentials{AccessKey: user, SecretKey: secret}, t: t, addr: m.addr}
	s.dial()
	return s
}

func (s *signer) dial() {
	s.dialled = time.Now()
	c, err := remoting.Dial(s.t.Context(), s.addr, remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	s.conn = c
}

// call asks until a leader answers.
func (s *signer) call(code int32, body string, fields ...string) (a *protocol.Command) {
	s.t.Helper()
	cmd := &protocol.Command{Code: code, Body: []byte(body)}
	for pair := range slices.Chunk(fields, 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	s.Sign(cmd)
	until(s.t, func() (err error) {
		a, err = s.conn.Call(s.t.Context(), cmd)
		if s.AccessKey == "" && errors.Is(err, remoting.ErrClosed) && time.Since(s.dialled) >= signInTime {
			s.dial()
			return err
		}
		require.NoError(s.t, err, protocol.ReqName(code))
		return unless(a.Code != protocol.RespServiceNotAvailable, a.Remark)
	})
	return a
}

func (s *signer) gets(want, code int32, body string, fields ...string) string {
	s.t.Helper()
	a := s.call(code, body, fields...)
	require.Equal(s.t, want, a.Code, "%s: %s", protocol.ReqName(code), a.Remark)
	return string(a.Body)
}

func TestKeysAndRulesHoldOnEveryNodeAndShard(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	for _, m := range all {
		m.change = func(o *server.Options) {
			o.Settings.Authentication, o.Settings.InitialUser = daemon.AuthenticationRequired, daemon.InitialUser{Name: "root", Secret: "root's secret"}
		}
	}
	startMembers(t, all...)
	defer stopAll(all)
	awaitPlaces(t, all)
	everywhere(t, all, func(b *broker.Broker) bool { user, _ := b.KeyWith("root", ""); return user != "" })
	const ok, denied = protocol.RespSuccess, protocol.RespNoPermission
	root := all[0].at("broker-b").signer(t, "root", "root's secret")
	root.gets(ok, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	for _, shard := range threeShards { // as mqadmin createUser -c does
		all[1].at(shard).signer(t, "root", "root's secret").gets(ok, protocol.ReqAuthCreateUser, `{"password":"shop's secret"}`, "username", "Shop")
	}
	root.gets(denied, protocol.ReqAuthCreateUser, `{"password":"another secret"}`, "username", "shop")
	var shops []*signer
	for _, m := range all {
		for _, shard := range threeShards {
			shops = append(shops, m.at(shard).signer(t, "Shop", "shop's secret"))
		}
	}
	sendsGet := func(want int32) {
		t.Helper()
		for _, s := range shops {
			until(t, func() error {
				a := s.call(protocol.ReqSendMessage, "x", sendFields("T")...)
				return unless(a.Code == want, a.Remark)
			})
		}
	}
	sendsGet(denied)
	require.True(t, slices.ContainsFunc(all, func(m *member) bool {
		return strings.HasPrefix(server.LatestDenial(m.broker), "shop at 127.0.0.1: User:shop has no permission")
	}))
	const policy = `"policies":[{"entries":[{"actions":["Pub"],"decision":"Allow","resource":"Topic:T*"}],"policyType":"Custom"}]`
	root.gets(ok, protocol.ReqAuthCreateAcl, "{"+policy+"}", "subject", "User:Shop")
	sendsGet(ok)
	require.JSONEq(t, `{"subject":"User:shop",`+policy+"}", root.gets(ok, protocol.ReqAuthGetAcl, "", "subject", "User:shop"))
	require.Empty(t, root.gets(ok, protocol.ReqAuthListAcl, "", "resourceFilter", "Group"))
	require.JSONEq(t, `[{"username":"shop","userType":"Normal","userStatus":"enable"}]`, root.gets(ok, protocol.ReqAuthListUser, "", "filter", "sh"))
	shops[4].gets(denied, protocol.ReqAuthUpdateUser, `{"userType":"Super"}`, "username", "shop")
	root.gets(ok, protocol.ReqAuthUpdateUser, `{"userStatus":"disable"}`, "username", "shop")
	sendsGet(denied)
	root.gets(ok, protocol.ReqAuthUpdateUser, `{"userStatus":"enable"}`, "username", "shop")
	root.gets(ok, protocol.ReqAuthDeleteAcl, "", "subject", "User:shop", "policyType", "Default")
	sendsGet(ok)
	root.gets(ok, protocol.ReqAuthDeleteAcl, "", "subject", "User:shop")
	sendsGet(denied)

	root.gets(ok, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","consumeEnable":true}`)
	root.gets(ok, protocol.ReqAuthCreateAcl, `{"policies":[{"entries":[{"actions":["All"],"decision":"Allow","resource":"Topic:T"},`+
		`{"actions":["All"],"decision":"Allow","resource":"Group:G"}],"policyType":"Custom"}]}`, "subject", "User:shop")
	sendsGet(ok)
	shops[0].gets(ok, protocol.ReqGetConsumeStats, "", "consumerGroup", "G", "topicList", "T")
	shops[0].gets(denied, protocol.ReqGetConsumeStats, "", "consumerGroup", "G", "topicList", "T;Foreign")

	for _, m := range all {
		for _, shard := range threeShards {
			requireOnlyRefusals(m.at(shard).signer(t, "", ""))
		}
	}
}

// requireOnlyRefusals makes a request with every known code.
func requireOnlyRefusals(s *signer) {
	open := []int32{protocol.ReqGetRouteinfoByTopic, protocol.ReqGetBrokerClusterInfo}
	for _, from := range []int32{0, 30_000, 200_000} {
		for code := from; code < from+4000; code++ {
			if name := protocol.ReqName(code); name != strings.ToUpper(name) || !strings.Contains(name, "_") || slices.Contains(open, code) {
				continue
			}
			a := s.call(code, `{"groupName":"Made"}`, append(sendFields("Made"), "consumerGroup", "Made", "group", "Made", "offset", "0")...)
			require.Contains(s.t, []int32{protocol.RespNoPermission, protocol.RespRequestCodeNotSupported}, a.Code, "%s: %s", protocol.ReqName(code), a.Remark)
			require.Empty(s.t, a.Body, protocol.ReqName(code))
		}
	}
}

func TestAnonymousRequestsCreateNothingAndTakeNoMemory(t *testing.T) {
	values := map[string]string{
		"data": t.TempDir(), "segment-bytes": "16MiB", "authenticationEnabled": "true", "initAuthenticationUser": `{"username":"root","password":"root's secret"}`,
	}
	for _, listener := range daemon.Listeners {
		if daemon.DedicatedProtocol(listener) == "" { // the others do not serve the classic protocol
			values[listener+"-port"] = "0"
		}
	}
	settings, err := server.Settings(values)
	require.NoError(t, err)
	n, err := server.Open(server.Options{Settings: settings})
	require.NoError(t, err)
	ended := make(chan error)
	go func() { ended <- errors.Join(n.Run(t.Context()), n.Close()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	round := func() int64 {
		for _, address := range n.Addresses() {
			s := (&member{addr: address}).signer(t, "", "")
			requireOnlyRefusals(s)
			s.gets(protocol.RespSuccess, protocol.ReqGetRouteinfoByTopic, "", "topic", "TBW102")
			s.conn.Close()
		}
		return liveHeap(t, n, 1) // the connection of root
	}
	root := (&member{addr: n.Address()}).signer(t, "root", "root's secret")
	catalog := func() string {
		return fmt.Sprint(root.gets(0, protocol.ReqGetAllTopicConfig, ""), root.gets(0, protocol.ReqGetAllSubscriptiongroupConfig, ""), n.Broker().Clients.AllProducers())
	}
	before, first := catalog(), round()
	for range 10 {
		round()
	}
	require.Less(t, round(), first+2<<20)
	require.Equal(t, before, catalog())
	require.Len(t, n.Broker().Denials(), 1)
}
