package console_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

func TestRestrictedBodiesNeedTheRightToSubscribe(t *testing.T) {
	root := start(t, metaqtest.Setting("restrict-bodies", "true"))
	root.becomeAdministrator()
	ada := root.another()
	ada.act("sign-in", "name", "ada", "password", root.act("people/new", "name", "ada", "role", "viewer").code())
	var sent manage.Ref
	root.api(http.MethodPost, "/topics/salaries/messages?key=k1&tag=raise&property=iban=DE02", "confidential", &sent)
	at := fmt.Sprintf("messages/%s/%d", sent.Shard, sent.Position)
	looks := func(user string) (n int) {
		var trail manage.Page[struct{ User, Action string }]
		root.api(http.MethodGet, "/audit", "", &trail)
		for _, event := range trail.Items {
			if event.User == user && event.Action == "read messages" {
				n++
			}
		}
		return n
	}
	showing := []string{
		"/console/" + at, "/console/messages?topic=salaries", "/api/v1/" + at, "/api/v1/topics/salaries/messages", "/api/v1/messages?key=k1",
		"/api/v1/topics/salaries/events?from=earliest&for=100ms",
	}
	refused := []string{
		"/console/" + at + "/body", "/console/" + at + "/json", "/api/v1/" + at + "/body", "/api/v1/topics/salaries/search?text=conf",
		"/api/v1/topics/salaries/messages?sql=iban%20IS%20NOT%20NULL",
	}
	for _, path := range showing {
		a := ada.do(http.MethodGet, path, "", "")
		require.Equal(t, http.StatusOK, a.status, path)
		require.Regexp(t, `(?s)raise.*hidden|hidden.*raise`, a.html, path)
		require.NotRegexp(t, "confidential|DE02", a.html, path)
	}
	for _, path := range refused {
		a := ada.do(http.MethodGet, path, "", "")
		require.Equal(t, http.StatusForbidden, a.status, path)
		require.Contains(t, a.html, "restrict-bodies", path)
	}
	require.Zero(t, looks("ada"))

	root.api(http.MethodPatch, "/users/ada", `{"role":"developer"}`, nil)
	for i, path := range append(showing, refused...) {
		require.Contains(t, ada.do(http.MethodGet, path, "", "").html, "confidential", path)
		require.Greater(t, looks("ada"), i, "%s is not audited", path)
	}

	root.act("keys/mode", "mode", "true", "force", "true")
	require.NotContains(t, ada.get(at).html, "confidential", "with keys, a role is not enough to subscribe")
	root.act("keys/rules/set", "user", "ada", "resource", "Topic:salaries", "actions", "sub")
	require.Contains(t, ada.get(at).html, "confidential")
}
