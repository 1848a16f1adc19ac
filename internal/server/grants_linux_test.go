package server_test

import (
	"slices"
	"testing"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

func TestAnApprovalIsThePermissionOnEveryNodeAndShard(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	for _, m := range all {
		m.change = func(o *server.Options) {
			o.Settings.Authentication, o.Settings.InitialUser = daemon.AuthenticationRequired, daemon.InitialUser{Name: "root", Secret: "root's secret"}
			o.Settings.SampleInterval = 200 * time.Millisecond
		}
	}
	startMembers(t, all...)
	defer stopAll(all)
	everywhere(t, all, func(b *broker.Broker) bool { user, _ := b.KeyWith("root", ""); return user != "" })
	ctx, root := t.Context(), &broker.Caller{Identity: broker.Identity{Protocol: "http", User: "root", Role: broker.Administrator}}
	atLeader := func(f func(*member) error) {
		t.Helper()
		until(t, func() error { return f(memberAt(all, awaitPlaces(t, all).Leader)) })
	}
	apply := func(kind approval.Kind, name, owner string) {
		t.Helper()
		atLeader(func(m *member) error {
			_, err := m.Parts().Approval.Apply(ctx, root, approval.Request{Kind: kind, Name: name, Owner: owner, Purpose: "a test", Rate: 1, Members: 1})
			return err
		})
	}
	var shops []*signer
	for _, name := range []string{"ada", "bob"} {
		atLeader(func(m *member) error {
			_, err := m.Parts().Access.AddUser(ctx, root, access.NewUser{Name: name, Role: broker.Developer})
			return err
		})
		atLeader(func(m *member) error {
			_, err := m.Parts().Access.AddService(ctx, root, access.NewService{Name: name + "-app", Owner: name, Secret: name + "'s secret"})
			return err
		})
		all[0].signer(t, name+"-app", name+"'s secret").gets(0, protocol.ReqHeartBeat, `{"clientID":"`+name+`","producerDataSet":[{"groupName":"shared"}]}`)
	}
	for i, shard := range threeShards {
		shops = append(shops, all[0].at(shard).signer(t, "ada-app", "ada's secret"), all[1+i%2].at(shard).signer(t, "ada-app", "ada's secret"))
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
	sendsGet(protocol.RespNoPermission)
	apply(approval.Topic, "T", "ada")
	sendsGet(protocol.RespSuccess)

	apply(approval.Subscription, "T@G", "bob")
	atLeader(func(m *member) error {
		list, _, _, err := m.Parts().Alarms.List(root, alarm.Filter{})
		return unless(slices.ContainsFunc(list, func(a alarm.Alarm) bool {
			return a.Kind == alarm.NewSubscription && a.Owner == "ada" && a.State == alarm.Firing
		}) &&
			slices.ContainsFunc(list, func(a alarm.Alarm) bool { return a.Summary == "Producer group shared is used by ada-app, bob-app" }), list, err)
	})
	atLeader(func(m *member) error {
		_, err := m.Parts().Approval.End(ctx, root, approval.Topic, "T")
		return err
	})
	sendsGet(protocol.RespNoPermission)
}
