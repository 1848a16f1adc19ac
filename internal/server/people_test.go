package server_test

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
)

func TestAnOldFolderIsOpenUntilItGetsUsers(t *testing.T) {
	o := openOld(t, "testdata/34f9de6/stopped.tar.zst", endOfStory+1000)
	var session access.Session
	api := func(method, path string, in, out any) error {
		return (&apiclient.Client{Address: o.n.Address(), Token: session.Secret}).Do(t.Context(), method, path, in, out)
	}
	format := func() int {
		n, err := daemon.ReadNode(o.data)
		require.NoError(t, err)
		return n.Format
	}
	var environment struct{ Mode string }
	require.NoError(t, api("GET", "/environment", nil, &environment))
	require.Equal(t, "open", environment.Mode)
	require.Equal(t, "0:0", o.send("made-by-use", 0, "x"))
	require.Zero(t, o.call(protocol.ReqDeleteTopicInBroker, "", "topic", "made-by-use").Code)
	require.Equal(t, 1, format(), "the old program can still open it")

	login := map[string]string{"name": "admin"}
	require.NoError(t, api("POST", "/access/init", login, &login))
	require.Equal(t, 5, format())
	o.stop()
	o.open()
	o.requireMessages()
	require.ErrorContains(t, api("GET", "/audit", nil, nil), "this server has users")
	require.NoError(t, api("POST", "/access/session", login, &session))
	var changes struct{ Items []struct{ Name string } }
	require.NoError(t, api("GET", "/audit", nil, &changes))
	require.Equal(t, []struct{ Name string }{{"admin"}, {"made-by-use"}}, changes.Items)
}

func TestLocalToolsStayOnLoopbackOnceThereAreUsers(t *testing.T) {
	v := visit(t, nil)
	require.NoError(t, (&apiclient.Client{Address: v.addr}).Do(t.Context(), "POST", "/access/init", map[string]string{"name": "admin"}, nil))
	require.Contains(t, string(v.ask(0, protocol.ReqGetBrokerClusterInfo).Body), strconv.Quote(v.addr))

	for header, status := range map[string]int{"X-Other": http.StatusOK, "X-Forwarded-For": http.StatusForbidden} {
		r, _ := http.NewRequest(http.MethodGet, "http://"+v.addr+"/timers", nil)
		r.Close, r.Header[header] = true, []string{"192.0.2.7"}
		page, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		page.Body.Close()
		require.Equal(t, status, page.StatusCode)
	}
}
