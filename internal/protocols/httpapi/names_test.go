package httpapi

import (
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// namedRequests have the names <T> and <G> in each place of a query or a body that takes one, except for the parameters topic and group.
var namedRequests = map[string]string{
	"GET /topics":                        `?search=<T>`,
	"GET /groups":                        `?search=<G>`,
	"GET /dead-letters":                  `?search=<G>`,
	"GET /audit":                         `?name=<T>&limit=1`,
	"GET /alarms":                        `?subject=<G>`,
	"GET /alarms/events":                 `?subject=<G>`,
	"GET /history/{metric}":              `?subject=<G>`,
	"GET /limits":                        `?name=<T>`,
	"GET /limits/slowed":                 `?name=<T>`,
	"GET /users/{user}/why":              `?action=Sub`,
	"DELETE /users/{user}/rules":         `?resource=Topic:<T>`,
	"DELETE /alarm-rules/{kind}":         `?subject=<G>`,
	"POST /topics/{topic}/extend":        `?invisible=1s {"receipt":""}`,
	"POST /topics":                       `{"name":"<T>2"}`,
	"POST /groups":                       `{"name":"<G>2","attributes":{"lite.bind.topic":"<T>"}}`,
	"POST /groups/{group}/reset":         `{"topic":"<T>","like_group":"<G>2"}`,
	"POST /topics/{topic}/ack-and-send":  `{"receipts":[""],"messages":[{"topic":"<T>"}]}`,
	"POST /dead-letters/{group}/resend":  `{"topic":"<T>","dry_run":true}`,
	"POST /dead-letters/{group}/dismiss": `{"topic":"<T>"}`,
	"POST /archive/recover":              `{"topic":"<T>"}`,
	"POST /archive/verify":               `{"topic":"<T>"}`,
	"POST /applications":                 `{"kind":"subscription","name":"<T>@<G>","owner":"u","purpose":"p","rate":1}`,
	"POST /applications/adopt":           `{"kind":"topic","name":"<T>","owner":"u","purpose":"p","rate":1}`,
	"POST /alarm-rules":                  `{"kind":"lag","subject":"<G>","threshold":1,"for_seconds":1}`,
	"POST /silences":                     `{"kind":"lag","subject":"<G>","until":"2100-01-01T00:00:00Z"}`,
	"POST /definitions":                  `{"topics":[{"name":"<T>3"}],"groups":[{"name":"<G>3","forbidden":["<T>"],"pop":{"<T>3":0}}]}`,
	"POST /services":                     `{"name":"s","rules":[{"resource":"Topic:<T>","actions":["Pub"]}]}`,
	"POST /access/import":                `{"name":"s","secret":"x","rules":[{"resource":"Topic:<T>","actions":["Pub"]}]}`,
	"POST /users/{user}/rules":           `{"rules":[{"resource":"Group:<G>","actions":["Sub"]}]}`,
	"POST /bindings":                     `{"from":"<T>","to":"exchange:E","dry_run":true}`,
	"GET /bindings":                      `?of=<T>`,
	"POST /routing/explain":              `{"from":"<T>"}`,
	"PATCH /limits/{kind}/{name}":        `{"messages":1000}`,
}

type describedRoute struct {
	Parameters  []struct{ Name, In string }
	RequestBody json.RawMessage
}

// namesIn matches the fields and parameters that have the name of a topic or a group.
var namesIn = regexp.MustCompile(`"(topic|group|like_group|subject|resource|search|forbidden)"`)

// bodySchema returns the text of a schema, and that of all to which it refers.
func bodySchema(text string, schemas map[string]json.RawMessage) string {
	for _, ref := range regexp.MustCompile(`#/components/schemas/(\w+)`).FindAllStringSubmatch(text, -1) {
		text += bodySchema(string(schemas[ref[1]]), schemas)
	}
	return text
}

// namedRequest returns a request for a route with <T> and <G> in all places for names.
func namedRequest(route string, d describedRoute) (line, body string) {
	body = cmp.Or(namedRequests[route], validBodies[route], "{}")
	query := "?"
	if strings.HasPrefix(body, "?") {
		query, body, _ = strings.Cut(body, " ")
	}
	for _, p := range d.Parameters {
		if value := map[string]string{"topic": "<T>", "group": "<G>", "for": "1ms"}[p.Name]; value != "" && p.In == "query" {
			query += "&" + p.Name + "=" + value
		}
	}
	route = strings.NewReplacer("alarm-rules/{kind}", "alarm-rules/lag", "{kind}/{name}", "topic/<T>", "{topic}", "<T>", "{group}", "<G>", "{metric}", "group-lag").Replace(route)
	return pathParameter.ReplaceAllString(route, "1") + query, body
}

// varying matches what differs between two servers: IDs, times, receipts and secrets.
var varying = regexp.MustCompile(`"(id|offset_id|receipt|secret|version|as_of|next|password|token|UNIQ_KEY)":"[^"]*"|(id|data): "?[\w-]+|\d[\d.]*`)

func TestEveryRouteTakesNamesWithDots(t *testing.T) {
	t.Parallel()
	stored, dotted := start(t).withAllRoutes(), start(t).withAllRoutes()
	answer := func(r *rig, line, body string) string {
		spell := strings.NewReplacer("<T>", "shop.orders", "<G>", "my.app")
		if r == stored {
			spell = strings.NewReplacer("<T>", "shop|orders", "<G>", "my|app")
		}
		response := r.open(spell.Replace(line), spell.Replace(body))
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response.Status + varying.ReplaceAllString(string(text), "")
	}
	description := ask[struct {
		Paths      map[string]map[string]describedRoute
		Components struct{ Schemas map[string]json.RawMessage }
	}](stored, "GET "+descriptionPath, "")
	for _, method := range []string{"post", "patch", "put", "get", "delete"} {
		for _, path := range slices.Sorted(maps.Keys(description.Paths)) {
			d, exists := description.Paths[path][method]
			if !exists || strings.HasPrefix(path, "/imports") { // an import has the names of its source
				continue
			}
			route := strings.ToUpper(method) + " " + path
			places := bodySchema(string(d.RequestBody), description.Components.Schemas)
			for _, p := range d.Parameters {
				if p.Name != "topic" && p.Name != "group" {
					places += `"` + p.Name + `"`
				}
			}
			if found := namesIn.FindString(places); found != "" && !slices.Contains(withoutNames, route) {
				require.Contains(t, namedRequests, route, "it has %s", found)
			}
			line, body := namedRequest(route, d)
			if !strings.Contains(line+body, "<") {
				continue
			}
			for _, r := range []*rig{stored, dotted} {
				answer(r, "POST /topics", `{"name":"shop|orders","queues":1}`)
				answer(r, "POST /groups", `{"name":"my|app"}`)
				answer(r, "POST /exchanges", `{"name":"E","type":"fanout"}`)
			}
			require.Equal(t, answer(stored, line, body), answer(dotted, line, body), "%s %s", line, body)
		}
	}
}

// withoutNames are routes whose schema only seems to name a topic or group, or that other tests cover.
var withoutNames = []string{"GET /clients", "GET /queues", "POST /exchanges", "PUT /environment"}

func TestAMissingTopicOrGroupGetsTheNearestName(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"shop.orders"}`)
	r.do("POST /groups", `{"name":"my.app"}`)
	for _, line := range []string{"GET /topics/shop.ordrs", "GET /topics/shop.ordrs/messages", "DELETE /topics/shop.ordrs", "GET /groups/my.app/offsets/shop.ordrs"} {
		p := r.refused("404 topic-not-found", line, "")
		require.Equal(t, `there is no topic "shop.ordrs"; did you mean "shop.orders"?`, p.Error(), line)
	}
	require.Equal(t, `did you mean "shop.orders"?`, r.refused("404 topic-not-found", "POST /topics/shop.ordrs/receive?group=my.app", "").Next)
	for _, line := range []string{"GET /groups/myapp", "GET /dead-letters/myapp", "DELETE /groups/myapp"} {
		p := r.refused("404 group-not-found", line, "")
		require.Equal(t, `there is no group "myapp"; did you mean "my.app"?`, p.Error(), line)
	}
	require.Equal(t, "check the name, or create the topic", r.refused("404 topic-not-found", "GET /topics/invoices", "").Next)
}

func TestAFilterThatMeansNothingIsRefused(t *testing.T) {
	r := start(t).withAllRoutes()
	r.do("POST /topics", `{"name":"shop.orders"}`)
	r.do("POST /groups", `{"name":"G"}`)
	require.Equal(t, `did you mean "topic"?`, r.refused("422 invalid-parameter", "GET /audit?kind=topics", "").Next)
	require.Contains(t, r.refused("422 invalid-parameter", "GET /dead-letters/G?reason=timeout", "").Cause, "MAX_ATTEMPTS")
	for _, query := range []string{"name=shop.orders", "name=shop|orders", "kind=topic&name=shop.orders"} {
		require.Len(t, items[audit.Event](r, "GET /audit?"+query), 1, query)
	}
	for _, line := range []string{"GET /topics/shop.orders/messages?shard=none", "GET /topics/shop.orders/messages?key=+", "GET /history/none"} {
		require.GreaterOrEqual(t, r.open(line, "").StatusCode, http.StatusBadRequest, line)
	}
}

func TestAResetToTheFutureSaysSo(t *testing.T) {
	r := start(t)
	r.do("POST /topics/T/messages", "x")
	r.do("POST /groups", `{"name":"G"}`)
	for _, dryRun := range []string{"true", "false"} {
		moves := ask[manage.Moves](r, "POST /groups/G/reset", `{"topic":"T","to":"2100-01-01T08:00:00+08:00","dry_run":`+dryRun+`}`)
		require.True(t, moves.Future)
		require.Contains(t, moves.Note, "2100-01-01T00:00:00Z is in the future")
		require.EqualValues(t, 1, moves.Skipped)
	}
	for _, to := range []string{"latest", "0s", "2020-01-01T00:00:00Z"} {
		require.NotContains(t, r.do("POST /groups/G/reset", `{"topic":"T","to":"`+to+`"}`), "future", to)
	}
}

func TestAKeyWithSpacesFindsExactlyItsMessages(t *testing.T) {
	r := start(t)
	for _, keys := range []string{"John Smith", "Smith John", "John Smith Junior", "Ann Smith", "John"} {
		r.do("POST /topics/T/messages?key="+strings.ReplaceAll(keys, " ", "&key="), keys) // stored as Kafka's key is
	}
	require.Equal(t, []string{"John Smith"}, bodies(items[browse.Message](r, "GET /topics/T/messages?limit=1&key=John+Smith")))
	require.Equal(t, []string{"John Smith"}, bodies(items[browse.Message](r, "GET /messages?limit=1&key=John+Smith")))
	require.Len(t, items[browse.Message](r, "GET /topics/T/messages?key=John"), 4)
	found, err := r.api.opts.Browse.FindIDOrKey(t.Context(), &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, Role: broker.Viewer}}, "John Smith")
	require.NoError(t, err)
	require.Len(t, found.Items, 1)
}
