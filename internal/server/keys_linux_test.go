package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// sendSigned sends to T with a key of shop.
func (m *member) sendSigned(t *testing.T, secret string) (*protocol.Command, error) {
	c, err := remoting.Dial(t.Context(), m.addr, remoting.ClientOptions{Timeout: time.Minute})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	cmd := &protocol.Command{Code: protocol.ReqSendMessage, Body: []byte("x")}
	for pair := range slices.Chunk(sendFields("T"), 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	(&protocol.Credentials{AccessKey: "Shop", SecretKey: secret}).Sign(cmd)
	return c.Call(t.Context(), cmd)
}

func TestKeysAndRulesAreManagedThroughAFollower(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	all[0].does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	first := memberAt(all, awaitPlaces(t, all).Leader)
	follower := all[(slices.Index(all, first)+1)%3]
	login, session := map[string]string{"name": "root"}, access.Session{}
	apiUser{t: t}.do(follower, "POST /access/init", login, &login)
	apiUser{t: t}.do(follower, "POST /access/session", login, &session)
	root := apiUser{t, session.Secret}
	// everyShard sends through the follower, which leads one of the three shards.
	everyShard := func(secret string, code int32, remark string) {
		t.Helper()
		for _, shard := range threeShards {
			until(t, func() error {
				a, err := follower.at(shard).sendSigned(t, secret)
				return unless(err == nil && a.Code == code && strings.Contains(a.Remark, remark), shard, a, err)
			})
		}
	}

	var old, next access.CreatedKey
	root.do(follower, "POST /services", access.NewService{Name: "shop"}, &old)
	root.do(follower, "PUT /access/mode", manage.AuthenticationChange{Mode: "observe"}, nil)
	var denials manage.Denials
	until(t, func() error { // until every shard has the setting
		everyShard(old.Secret, protocol.RespSuccess, "")
		root.do(follower, "GET /access/denials", nil, &denials)
		return unless(len(denials.Items) == 1 && denials.Items[0].Count >= 3, denials)
	})
	require.Regexp(t, `^shop false .*Pub on "Topic:T"`, fmt.Sprint(denials.Items[0].User, " ", denials.Items[0].Enforced, " ", denials.Items[0].Reason))
	require.ErrorContains(t, root.try(follower, "PUT /access/mode", manage.AuthenticationChange{Mode: "true"}, nil), "would be refused")
	root.do(follower, "PUT /access/mode", manage.AuthenticationChange{Mode: "true", Force: true}, nil)
	everyShard(old.Secret, protocol.RespNoPermission, "no rule")

	root.do(follower, "POST /users/shop/rules", map[string]any{"rules": []access.Rule{{Resource: "Topic:T*", Actions: []string{"pub"}}}}, nil)
	root.do(follower, "POST /users/shop/keys", struct{}{}, &next)
	everyShard(old.Secret, protocol.RespSuccess, "")
	root.do(follower, "DELETE /users/shop/keys/"+old.ID, nil, nil)

	first.stop()
	everyShard(next.Secret, protocol.RespSuccess, "")
	everyShard(old.Secret, protocol.RespNoPermission, "the access key or the secret is wrong")
	var why access.Explanation
	until(t, func() error { return root.try(follower, "GET /users/shop/why?action=pub&topic=T", nil, &why) })
	require.Equal(t, "Topic:T*", why.Steps[0].Rule.Resource)
}
