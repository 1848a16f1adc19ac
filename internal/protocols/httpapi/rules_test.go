package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/checklist"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/forwarder"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

// validBodies pass the validation that precedes a use case. Other routes take an empty object.
var validBodies = map[string]string{
	"POST /topics":                                  `{"name":"T"}`,
	"POST /topics/{topic}/batch":                    `{"messages":[{}]}`,
	"POST /topics/{topic}/recall":                   `{"recall_handle":""}`,
	"POST /topics/{topic}/ack":                      `{"receipts":[]}`,
	"POST /topics/{topic}/ack-and-send":             `{"receipts":[""],"messages":[]}`,
	"POST /topics/{topic}/extend":                   `{"receipt":""}`,
	"POST /groups":                                  `{"name":"G"}`,
	"POST /groups/{group}/reset":                    `{"topic":"T"}`,
	"POST /groups/{group}/members/{client}/consume": `{"shard":"a","position":1}`,
	"POST /exchanges":                               `{"name":"E","type":"fanout"}`,
	"PATCH /exchanges/{exchange}":                   `{"alternate":""}`,
	"POST /exchanges/{exchange}/publish":            `{"messages":[{}]}`,
	"POST /bindings":                                `{"from":"T","to":"U"}`,
	"POST /access/init":                             `{"name":"u"}`,
	"POST /users":                                   `{"name":"u","role":"viewer"}`,
	"POST /services":                                `{"name":"s","owner":"u"}`,
	"POST /users/{user}/rules":                      `{"rules":[]}`,
	"POST /access/import":                           `{"name":"s","secret":"x"}`,
	"PUT /access/mode":                              `{"mode":"false"}`,
	"POST /tokens":                                  `{"name":"t"}`,
	"POST /applications":                            `{"kind":"topic","name":"T","purpose":"p","rate":1}`,
	"POST /applications/adopt":                      `{"kind":"topic","name":"T","purpose":"p","rate":1}`,
	"POST /applications/{kind}/{name}/transfer":     `{"owner":"u"}`,
	"POST /alarm-rules":                             `{"kind":"lag-age","threshold":1,"for_seconds":1}`,
	"POST /silences":                                `{"until":"2100-01-01T00:00:00Z"}`,
	"POST /receivers":                               `{"name":"r","channel":"webhook","address":"no URL"}`,
	"PUT /degradation":                              `{"step":"auto"}`,
	"PUT /environment":                              `{"mode":"open"}`,
	"POST /backups":                                 `{"id":"x","time":"2020-01-01T00:00:00Z","place":"x","bytes":1}`,
	"POST /backups/{shard}/log":                     `{"from":0,"to":0}`,
	"POST /imports":                                 `{"shard":"x","nameservers":["x"],"cluster":"x","address":"x"}`,
	"POST /imports/{shard}/skip":                    `{"queues":[]}`,
	"POST /imports/{shard}/offsets":                 `{"offsets":[]}`,
	"POST /cluster/add":                             `{"node":"x"}`,
	"POST /cluster/switchover":                      `{"region":"x"}`,
	"POST /cluster/promote":                         `{"node":"x"}`,
	"POST /cluster/replace":                         `{"node":"x"}`,
	"POST /cluster/remove":                          `{"node":"x"}`,
	"POST /cluster/recover":                         `{"shard":"x"}`,
}

var validQueries = map[string]string{
	"POST /topics/{topic}/receive":      "?group=G",
	"POST /topics/{topic}/ack":          "?group=G",
	"POST /topics/{topic}/ack-and-send": "?group=G",
	"POST /topics/{topic}/extend":       "?group=G&invisible=1s",
}

// lookedUpFirst are the routes that have to find their resource to know its owner. A caller who may view is told that it does not exist.
var lookedUpFirst = []string{"POST /alarms/{id}/take", "POST /alarms/{id}/release", "DELETE /tokens/{id}"}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

// requestLine fills in the parameters of a route.
func requestLine(route string) string {
	return pathParameter.ReplaceAllString(strings.NewReplacer("{kind}", "topic", "{metric}", "lag").Replace(route), "1") + validQueries[route]
}

// withAllRoutes gives the API the services that it can do without.
func (r *rig) withAllRoutes() *rig {
	o := &r.api.opts // the routes are built at the first request
	o.Access = access.New(r.b, access.Options{})
	o.Approval, o.Alarms = approval.New(approval.Options{Broker: r.b, Access: o.Access}), alarm.New(alarm.Options{Broker: r.b})
	o.Limits = &limiting.Service{Catalog: r.b, Manage: o.Manage, Access: o.Access, Samples: new(sample.Feed)}
	o.Backups = backup.New(o.Router, backup.Options{
		Format: func() int { return 1 }, Names: func() map[string]map[string]string { return nil }, Identity: func() (string, map[string]int) { return "", nil },
	})
	o.Checklist = &checklist.Service{
		Manage: o.Manage, Topology: o.Topology, Access: o.Access, Approval: o.Approval, Alarms: o.Alarms, Backups: o.Backups,
		Nodes: func(context.Context) []checklist.Node { return nil },
	}
	o.Spool = spooling.New(spooling.Options{Router: o.Router})
	replica, log := graph.NewReplica(r.b, o.Access.Lookup), slog.New(slog.DiscardHandler)
	o.Routing = routing.New(routing.Options{
		Router: o.Router, Manage: o.Manage, Browse: o.Browse, Messaging: o.Messaging, Graph: replica, Forwarder: forwarder.New(o.Router, replica, forwarder.Options{Log: log}),
		Samples: new(sample.Feed), Users: o.Access.Lookup, Owner: func(string) string { return "" }, Spread: func(context.Context) {}, Log: log,
	})
	unused := gateway.New(gateway.Options{Router: leader.New(leader.Options{Control: r.b})})
	o.Queues = queues.New(queues.Options{Router: o.Router, Gateway: unused, Manage: o.Manage, Routing: o.Routing, Graph: replica, Log: log})
	return r
}

func TestEveryRouteIsAdmittedByItsRule(t *testing.T) {
	r := start(t, byRole).withAllRoutes()
	asAdministrator := []string{"Authorization", "Bearer " + string(admission.Administrator)}
	served := []string{"GET " + descriptionPath}
	for path, methods := range ask[struct{ Paths map[string]map[string]any }](r, served[0], "").Paths {
		for method := range methods {
			served = append(served, strings.ToUpper(method)+" "+path)
		}
	}
	require.ElementsMatch(t, served, slices.Collect(maps.Keys(routeRules)), "each route needs a row in routeRules")

	for route, rule := range routeRules {
		for _, role := range append([]admission.Role{""}, admission.Roles...) {
			id := admission.Identity{Protocol: admission.HTTP, User: string(role), Role: role}
			allowed := admission.Check(new(admission.State), &id, rule.action, rule.resource.Any()) == nil
			if allowed && strings.HasSuffix(route, "/events") { // it would stay open
				break
			}
			if strings.Contains(route, "{binding}") { // its creator may change it, so it has to exist and be another user's
				r.do("POST /exchanges", `{"name":"bound","type":"fanout"}`, asAdministrator...)
				r.do("POST /bindings", `{"name":"1","from":"exchange:bound","to":"exchange:bound"}`, asAdministrator...)
			}
			got := r.open(requestLine(route), cmp.Or(validBodies[route], "{}"), "Authorization", "Bearer "+string(role)).StatusCode
			switch {
			case allowed:
				require.NotContains(t, []int{http.StatusUnauthorized, http.StatusForbidden}, got, "%s as %s", route, role)
			case role == "":
				require.Equal(t, http.StatusUnauthorized, got, route)
			case slices.Contains(lookedUpFirst, route) && role != admission.Service:
				require.Equal(t, http.StatusNotFound, got, "%s as %s", route, role)
			default:
				require.Equal(t, http.StatusForbidden, got, "%s as %s", route, role)
			}
		}
	}
}

func TestRequestsFindTheirRule(t *testing.T) {
	ruleOf := func(method, target string) routeRule {
		return New(Options{Router: leader.New(leader.Options{})}).ruleOf(httptest.NewRequest(method, target, nil))
	}
	for route, rule := range routeRules {
		method, path, _ := strings.Cut(requestLine(route), " ")
		require.Equal(t, rule, ruleOf(method, Prefix+path), route)
		require.Equal(t, method == http.MethodGet, rule.repeatable, route)
	}
	require.True(t, ruleOf("POST", Prefix+"/topics/a%2Fb/messages").messaging)
	require.Equal(t, routeRules["GET /topics"], ruleOf("HEAD", Prefix+"/topics"))
	require.Equal(t, routeRule{repeatable: true}, ruleOf("GET", ConsolePrefix+"topics"))
	require.Equal(t, routeRule{}, ruleOf("POST", ConsolePrefix+"topics-new"))
	require.Equal(t, routeRule{anyNode: true}, ruleOf("POST", Prefix+"/cluster/mistyped"))
}
