package server_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// fromAfar is a port on loopback whose clients the node takes for those of another machine.
func (m *member) fromAfar(t *testing.T) *member {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ended := make(chan struct{})
	t.Cleanup(func() { ln.Close(); <-ended })
	go func() {
		defer close(ended)
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			m.Parts().Remote.Adopt(&remoting.Adopted{Conn: c, Remote: netip.MustParseAddrPort("192.0.2.7:4711"), Local: netip.MustParseAddrPort(m.addr)})
		}
	}()
	return &member{addr: ln.Addr().String()}
}

func (m *member) refuses(t *testing.T, text string, code int32, fields ...string) {
	t.Helper()
	until(t, func() error {
		a := m.answers(t, code, "x", fields...)
		return unless(a.Code == protocol.RespNoPermission && strings.Contains(a.Remark, text), a.Code, a.Remark)
	})
}

func TestUsersAndApprovalHoldOnEveryNodeAndShard(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	var session access.Session
	api := func(node int, method, path string, in, out any) error {
		return (&apiclient.Client{Address: all[node].addr, Token: session.Secret, Timeout: time.Minute}).Do(t.Context(), method, path, in, out)
	}
	afar := []*member{all[0].fromAfar(t), all[1].fromAfar(t), all[2].fromAfar(t)}
	afar[0].does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)

	login := map[string]string{"name": "root"}
	until(t, func() error { // unlike init, this can be repeated after an election
		proof, withdraw, err := access.Prove(memberAt(all, awaitPlaces(t, all).Leader).data)
		require.NoError(t, err)
		defer withdraw()
		return api(0, "POST", "/access/recover", map[string]string{"name": "root", "proof": proof}, &login)
	})
	until(t, func() error { return api(1, "POST", "/access/session", login, &session) })
	for _, m := range afar {
		for _, code := range []int32{protocol.ReqDeleteTopicInBroker, protocol.ReqUpdateBrokerConfig, protocol.ReqPutKvConfig, protocol.ReqRegisterBroker} {
			m.refuses(t, "not from 192.0.2.7", code, "topic", "T")
		}
		m.route(t, "T")
		m.sends(t, "T")
	}
	all[1].does(t, protocol.ReqUpdateBrokerConfig, "classic-admin-from=192.0.2.0/24")
	afar[2].does(t, protocol.ReqPutKvConfig, "", "namespace", "N", "key", "k", "value", "v")

	until(t, func() error {
		return api(2, "PUT", "/environment", approval.Environment{Mode: approval.Controlled}, nil)
	})
	for i, shard := range threeShards {
		all[i].at(shard).refuses(t, "metaq apply producer 'P'", protocol.ReqSendMessage, sendFields("T")...)
		all[i].at(shard).refuses(t, "metaq apply topic 'U'", protocol.ReqSendMessage, sendFields("U")...)
		all[i].at(shard).refuses(t, "metaq apply topic 'U'", protocol.ReqUpdateAndCreateTopic, topicFields("U", "1", "")...)
	}
	until(t, func() error {
		return api(0, "POST", "/applications", approval.Request{Kind: approval.Producer, Name: "P", Purpose: "a test", Rate: 1}, nil)
	})
	for i, shard := range threeShards {
		all[i].at(shard).sends(t, "T")
	}

	until(t, func() error { // an election may cost the event of a change
		all[0].at("broker-c").does(t, protocol.ReqInvokeBrokerToResetOffset, "", "topic", "T", "group", "TOOLS_CONSUMER", "timestamp", "0", "isForce", "true")
		events, err := apiclient.All[audit.Event](t.Context(), &apiclient.Client{Address: all[1].addr, Token: session.Secret}, "/audit?limit=2", 0)
		return unless(slices.ContainsFunc(events, func(e audit.Event) bool { return e.Shard == "broker-c" && e.Action == "reset offsets" }) &&
			slices.ContainsFunc(events, func(e audit.Event) bool { return e.Action == "recover" }), events, err)
	})
}

func TestClassicChangesAreAuditedWithBeforeAndAfter(t *testing.T) {
	m := newMember(t)
	startMembers(t, m)
	afar := m.fromAfar(t)
	audits := func(want string, code int32, body string, fields ...string) {
		t.Helper()
		afar.does(t, code, body, fields...)
		list, _, _ := m.broker.Audit.List(audit.Query{})
		e := list[0]
		require.Regexp(t, "^192.0.2.7:4711 remoting "+want+"$", strings.Join([]string{e.Address, e.Protocol, e.Action, e.Kind, e.Name, e.Before + "→" + e.After}, " "))
	}
	audits(`create topic T →{.*}`, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "2", "")...)
	audits(`update topic T .*Queues":2.*→.*Queues":1.*`, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	audits(`create group G →{.*}`, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G"}`)
	m.sends(t, "T")
	m.does(t, protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "commitOffset", "1")
	audits(`reset offsets group G {"T":{"0":1}}→{"T":{"0":0}}`, protocol.ReqInvokeBrokerToResetOffset, "", "topic", "T", "group", "G", "timestamp", "0", "isForce", "true")
	audits(`set pop mode group G →{"pop":true.*`, protocol.ReqSetMessageRequestMode, `{"topic":"T","consumerGroup":"G","mode":"POP"}`)
	audits(`update group G .*→.*"Forbidden":."T".*`, protocol.ReqUpdateAndGetGroupForbidden, "", "group", "G", "topic", "T", "readable", "false")
	audits(`delete group G {.*}→`, protocol.ReqDeleteSubscriptiongroup, "", "groupName", "G")
	audits(`delete topic T {.*}→`, protocol.ReqDeleteTopicInBroker, "", "topic", "T")
	audits(`update setting auto-create-topics "true"→"false"`, protocol.ReqUpdateBrokerConfig, "autoCreateTopicEnable=false")
	audits(`update setting orderMessageEnable ""→"true"`, protocol.ReqUpdateNamesrvConfig, "orderMessageEnable=true")
	audits(`create kv N/k →"v"`, protocol.ReqPutKvConfig, "", "namespace", "N", "key", "k", "value", "v")
	audits(`delete kv N/k "v"→`, protocol.ReqDeleteKvConfig, "", "namespace", "N", "key", "k")
	audits(`forbid writing route broker-a →`, protocol.ReqWipeWritePermOfBroker, "", "brokerName", "broker-a")

	secrets := daemon.Settings{Extra: map[string]string{"someSecretKey": "x", "hook": "https://ada:x@example.com"}}
	for name := range secrets.Extra {
		require.Equal(t, "(hidden)", server.Audited(secrets, name))
	}
}

func TestCommandsWithTheClusterSecretAreAudited(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	leader := func() *member { return memberAt(all, awaitPlaces(t, all).Leader) }
	// A stored event is on several nodes; one that is not stored is in the memory of whoever led.
	noted := func(action string) (events []string) {
		seen := map[string]bool{}
		for _, m := range all {
			list, _, _ := m.broker.Audit.List(audit.Query{Kind: "node"})
			for _, e := range list {
				if e.Action == action && !seen[e.ID] {
					seen[e.ID] = true
					require.Regexp(t, `^cluster 127.0.0.1:\d+$`, e.Protocol+" "+e.Address)
					events = append(events, e.Name+" "+e.After)
				}
			}
		}
		return events
	}
	first := leader()
	next := all[(slices.Index(all, first)+1)%3]
	o := operator.Client{Address: next.addr}
	operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, next.addr, true) })
	operate(t, func(ctx context.Context) (string, error) { return first.cluster.Operator().Rebalance(ctx, 0, false) })
	_, err := o.Remove(t.Context(), "nobody:1", false)
	require.Error(t, err)
	require.Empty(t, slices.Concat(noted("move leader"), noted("rebalance"), noted("remove")), "a dry run, the way of the HTTP API, and a refusal")

	outcome := operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, next.addr, false) })
	require.Equal(t, []string{fmt.Sprintf("%s %q", next.addr, outcome)}, noted("move leader"))
	for action, command := range map[string]func(context.Context) (string, error){
		"add":       func(ctx context.Context) (string, error) { return o.Add(ctx, first.addr, false) },
		"replace":   func(ctx context.Context) (string, error) { return o.Replace(ctx, first.addr, first.addr, false) },
		"promote":   func(ctx context.Context) (string, error) { return o.Promote(ctx, first.addr, false) },
		"rebalance": func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 0, false) },
	} {
		outcome := operate(t, command)
		require.Contains(t, strings.Join(noted(action), "\n"), outcome)
	}

	gone := leader()
	o.Address = all[(slices.Index(all, gone)+1)%3].addr
	until(t, func() error {
		_, err := o.Remove(t.Context(), gone.addr, false)
		return unless(err == nil || strings.Contains(err.Error(), "is no member"), err)
	})
	all = slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return m == gone }) // it closes its data, which has the trail
	require.Contains(t, strings.Join(noted("remove"), "\n"), gone.addr+` "begun: `)
	require.Equal(t, 1, strings.Count(strings.Join(noted("remove"), "\n"), "is removed"))
}
