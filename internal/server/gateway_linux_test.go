package server_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// apiUser makes requests of any node with a secret.
type apiUser struct {
	t      *testing.T
	secret string
}

func (u apiUser) try(m *member, line string, in, out any) error {
	method, path, _ := strings.Cut(line, " ")
	return (&apiclient.Client{Address: m.addr, Token: u.secret, Timeout: time.Minute}).Do(u.t.Context(), method, path, in, out)
}

func (u apiUser) do(m *member, line string, in, out any) {
	u.t.Helper()
	require.NoError(u.t, u.try(m, line, in, out), line)
}

func TestEveryNodeServesTheAPIOfEveryShard(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	awaitPlaces(t, all)
	all[0].does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	user := apiUser{t: t}

	t.Log("a transaction is committed at a shard that another node leads")
	for _, shard := range threeShards {
		all[0].at(shard).does(t, protocol.ReqSendMessage, "half", append(sendFields("T"), "properties", "TRAN_MSG\x01true\x02PGROUP\x01P\x02")...)
	}
	var open manage.Page[deferred.Transaction]
	user.do(all[1], "GET /transactions", nil, &open)
	require.Len(t, open.Items, len(threeShards))
	for i, half := range open.Items {
		user.do(all[i], fmt.Sprintf("POST /transactions/%s/%d/commit", half.Shard, half.Position), nil, nil)
		require.Equal(t, "1", all[i].at(half.Shard).stored(t, "T"))
	}

	t.Log("a request and an answer of several parts are forwarded whole")
	for _, m := range all {
		var sent messaging.Sent
		var shown browse.Message
		body := strings.Repeat(`"`, 30_000) // JSON doubles it on each way
		user.do(m, "POST /topics/T/messages", body, &sent)
		user.do(m, fmt.Sprintf("GET /messages/%s/%d", sent.Shard, sent.Position), nil, &shown)
		require.Equal(t, strconv.Quote(body), shown.Body)
		err := user.try(m, "POST /topics", map[string]string{"name": "U", "long": body + body + body}, nil)
		require.Equal(t, http.StatusUnprocessableEntity, problem.Of(err).Status, "it is read as JSON with an unknown field: %v", err)
	}

	t.Log("tokens count at once on every node")
	login, session := map[string]string{"name": "root"}, access.Session{}
	user.do(all[0], "POST /access/init", map[string]string{"name": "root"}, &login)
	user.do(all[1], "POST /access/session", login, &session)
	root := apiUser{t, session.Secret}
	for _, m := range all {
		require.Equal(t, http.StatusUnauthorized, problem.Of(user.try(m, "POST /topics/T/messages", "x", nil)).Status)
		var token struct{ ID, Secret string }
		root.do(m, "POST /tokens", access.NewToken{Name: "test", Scope: "developer"}, &token)
		apiUser{t, token.Secret}.do(m, "POST /topics/T/messages", "x", nil)
		root.do(m, "DELETE /tokens/"+token.ID, nil, nil)
		require.Equal(t, http.StatusUnauthorized, problem.Of(apiUser{t, token.Secret}.try(m, "POST /topics/T/messages", "x", nil)).Status)
	}
}
