package httpapi_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/metaqtest"
)

// alone starts a single server.
func alone(t *testing.T) node { return node{t, apiclient.Client{Address: metaqtest.Start(t).Addr()}} }

func TestAControlledEnvironmentCreatesNothingByUse(t *testing.T) {
	n := alone(t)
	call[any](n, "POST /topics/old/messages", nil)
	call[any](n, "PUT /environment", object{"mode": "controlled"})
	for target, body := range map[string]object{
		"/topics/new/messages": nil, "/topics/new/batch": {"messages": []object{{"body": ""}}}, "/topics/%25new/messages": nil, "/topics/old/receive?group=new": nil,
		"/topics": {"name": "new"}, "/groups": {"name": "new"},
	} {
		require.ErrorContains(t, n.Do(t.Context(), "POST", target, body, nil), "metaq apply", target)
	}
	require.ErrorContains(t, n.Do(t.Context(), "POST", "/topics/new/messages", nil, nil), " at http://"+n.Address+"/console/applications/new?")
	require.Len(t, list[any](n, "/topics"), 1)
	require.Empty(t, list[any](n, "/groups"))
}

func TestWithUsersOnlyTheWayInIsOpen(t *testing.T) {
	n := alone(t)
	call[any](n, "POST /access/init", object{"name": "root"})
	require.Equal(t, http.StatusConflict, problem.Of(n.Do(t.Context(), "POST", "/access/init", object{"name": "other"}, nil)).Status)
	open := []string{"get /version", "get /access", "delete /access/session"}
	parameter := regexp.MustCompile(`\{\w+\}`)
	for target, methods := range call[struct{ Paths map[string]object }](n, "GET /openapi.json", nil).Paths {
		for method := range methods {
			err := n.Do(t.Context(), strings.ToUpper(method), parameter.ReplaceAllString(strings.ReplaceAll(target, "{kind}", "topic"), "1"), object{}, nil)
			if line := method + " " + target; !slices.Contains(open, line) {
				require.Error(t, err, line)
				require.Contains(t, []int{http.StatusUnauthorized, http.StatusUnprocessableEntity}, problem.Of(err).Status, "%s: %v", line, err)
			}
		}
	}
}

func TestAKeyWithGetOnTheClusterReadsTheHistory(t *testing.T) {
	const secret = "the secret of both users"
	server := metaqtest.Start(t, metaqtest.Setting("require-authentication", "true"), metaqtest.Setting("initial-user", `{"username":"root","password":"`+secret+`"}`))
	n := node{t, apiclient.Client{Address: server.Addr(), AccessKey: "root", SecretKey: secret}}
	call[any](n, "POST /services", object{"name": "charts", "secret": secret, "rules": []object{{"resource": "Cluster:*", "actions": []string{"Get"}}}})
	call[any](n, "POST /services", object{"name": "shop", "secret": secret})
	n.AccessKey = "charts"
	call[any](n, "GET /history/lag", nil)
	n.AccessKey = "shop"
	require.ErrorContains(t, n.Do(t.Context(), "GET", "/history/lag", nil, nil), "no permission")
}
