package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/xatest"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

func TestABranchOutlastsItsLeaderAndItsUsersRights(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	via, places := followerOf(t, all), awaitPlaces(t, all)
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	login, session := map[string]string{"name": "root"}, access.Session{}
	apiUser{t: t}.do(via, "POST /access/init", login, &login)
	apiUser{t: t}.do(via, "POST /access/session", login, &session)
	root, keys := apiUser{t, session.Secret}, map[string]*protocol.Credentials{}
	rule := func(user, action string) {
		root.do(via, "POST /users/"+user+"/rules", map[string]any{"rules": []access.Rule{{Resource: "Topic:T", Actions: []string{action}}}}, nil)
	}
	for _, user := range []string{"shop", "other"} {
		var key access.CreatedKey
		root.do(via, "POST /services", access.NewService{Name: user}, &key)
		keys[user] = &protocol.Credentials{AccessKey: user, SecretKey: key.Secret}
	}
	rule("shop", "pub")
	root.do(via, "PUT /access/mode", manage.AuthenticationChange{Mode: "true", Force: true}, nil)
	const shard = "broker-c"
	var leader *member
	for _, s := range places.Shards {
		if s.Name == shard {
			leader = memberAt(all, s.Leader)
		}
	}
	for _, m := range all {
		if m != leader {
			via = m
		}
	}
	address := via.at(shard).addr
	answers := func(user string, code int32, want string) {
		t.Helper()
		until(t, func() error {
			body, err := xatest.Call(t.Context(), address, keys[user], code, "1:aa:", nil)
			return unless(strings.Contains(fmt.Sprint(body, " ", err), want), body, err)
		})
	}
	answers("nobody", protocol.ReqXaRecover, "XA code []")
	require.ErrorContains(t, xatest.Prepare(t.Context(), address, keys["other"], "1:bb:", "T", "x"), "XA code [104]")
	until(t, func() error { return xatest.Prepare(t.Context(), address, keys["shop"], "1:aa:", "T", "x") })
	require.ErrorContains(t, root.try(via, "DELETE /topics/T", nil, nil), "prepared XA branch 1:aa: on shard broker-c")
	answers("other", protocol.ReqXaRecover, `{"xids":[]}`)
	answers("other", protocol.ReqXaRollback, "another user")

	rule("shop", "get")
	n := 0
	until(t, func() error {
		n++
		xid := fmt.Sprintf("2:%04x:", n)
		err := xatest.Prepare(t.Context(), address, keys["shop"], xid, "T", "x")
		xatest.Call(t.Context(), address, keys["shop"], protocol.ReqXaRollback, xid, nil)
		return unless(strings.Contains(fmt.Sprint(err), "XA code [104]"), err)
	})
	leader.stop()
	answers("shop", protocol.ReqXaRecover, `{"xids":["1:aa:"]}`)
	answers("shop", protocol.ReqXaCommit, "<nil>")

	var got manage.Page[messaging.Delivery]
	until(t, func() error { return root.try(via, "POST /topics/T/receive?group=G&max=2&wait=10s", nil, &got) })
	require.Len(t, got.Items, 1)
	request := messaging.Atomic{ID: "one", Receipts: []string{got.Items[0].Receipt}, Messages: []messaging.Addressed{{Topic: "T", Outgoing: messaging.Outgoing{Body: new("y")}}}}
	for range 2 {
		root.do(via, "POST /topics/T/ack-and-send?group=G", request, nil)
	}
	request.Messages[0].Body = new("z")
	require.ErrorContains(t, root.try(via, "POST /topics/T/ack-and-send?group=G", request, nil), "belongs to another transaction")
	request.ID = "two"
	require.ErrorContains(t, root.try(via, "POST /topics/T/ack-and-send?group=G", request, nil), "acknowledged before")
	root.do(via, "POST /topics/T/receive?group=G&max=2&wait=10s", nil, &got)
	require.Len(t, got.Items, 1)
	require.Equal(t, "y "+shard, string(got.Items[0].Bytes())+" "+got.Items[0].Shard)
}
