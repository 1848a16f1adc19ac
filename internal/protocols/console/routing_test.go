package console_test

import (
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

func (b *browser) topics(all ...string) {
	b.Helper()
	for _, name := range all {
		b.act("topics-new", "name", name, "queues", "1")
	}
}

func (b *browser) bind(name, from, to string, pairs ...string) answer {
	b.Helper()
	return b.act("routing/bindings-new", append(pairs, "name", name, "from", from, "to", to)...)
}

// startRouted starts a server that copies orders with the tag eu to one topic, and failed ones through an exchange to another.
func startRouted(t *testing.T) *browser {
	b := start(t)
	b.topics("shop.orders", "orders-eu", "audit", "rest")
	b.act("routing/exchanges-new", "name", "unmatched", "type", "fanout")
	b.act("routing/exchanges-new", "name", "events", "type", "topic", "alternate", "unmatched")
	b.bind("europe", "shop.orders", "orders-eu", "tags", "eu")
	b.bind("big", "shop.orders", "exchange:events", "sql", "total > 100")
	b.bind("failed", "exchange:events", "audit", "pattern", "#.failed")
	b.bind("others", "exchange:unmatched", "rest")
	return b
}

func TestRoutingPagesWithoutBindings(t *testing.T) {
	b := start(t)
	b.topics("orders")
	require.Regexp(t, "There are no bindings.*metaq route bind", b.get("routing").text())
	require.Contains(t, b.get("routing/bindings").text(), "There are no bindings")
	require.Contains(t, b.get("routing/exchanges").text(), "There are no exchanges")
	require.Empty(t, b.get("topics/orders").links("routing?"))
	require.Empty(t, b.act("messages/send", "topic", "orders", "body", "x").links("routing/explain"))
}

func TestGraphHasTopicsExchangesGroupsAndLag(t *testing.T) {
	b := startRouted(t)
	b.consume(b.client(), "billing", "orders-eu", "", b.hang)
	b.act("routing/bindings/big/pause")
	for range 3 {
		b.act("messages/send", "topic", "shop.orders", "tag", "eu", "properties", "total=101", "body", "x")
	}
	b.await("routing", `billing \S+/s · lag 3`)
	page := b.await("routing", `big Paused · lag 3 .*europe \S+/s · lag 0`)
	for _, want := range []string{"events Topic exchange", "Alternate Without a match", "failed: pattern: #.failed"} {
		require.Contains(t, page.text(), want)
	}
	require.Subset(t, page.links(""), []string{"topics/shop.orders", "groups/billing", "routing/bindings/europe", "routing?of=exchange%3Aevents"})

	part := b.get(b.get("topics/audit").links("routing?")[0])
	require.Equal(t, []string{"routing/bindings/big", "routing/bindings/failed"}, part.links("bindings/"))
	require.Regexp(t, "no topic.*Next step", b.get("routing?of=nowhere").text())
}

func TestALargeGraphFoldsItsFans(t *testing.T) {
	b := start(t)
	b.topics("shop.sales", "total")
	for i := range 20 {
		store, till := fmt.Sprintf("store-%02d", i), fmt.Sprintf("till-%02d", i)
		b.topics(store, till)
		b.bind("to-"+store, "shop.sales", store)
		b.bind("from-"+till, till, "total")
	}
	b.bind("sum", "shop.sales", "total")
	b.act("routing/bindings/to-store-19/pause")
	page := b.get("routing")
	require.Regexp(t, "18 more bindings.*17 more bindings", page.text())
	var drawn []string
	for _, link := range page.links("bindings/") {
		drawn = append(drawn, path.Base(link))
	}
	require.Equal(t, []string{"from-till-00", "from-till-01", "sum", "to-store-00", "to-store-01", "to-store-19"}, drawn, "what is not active stays in view")
	require.Len(t, page.links("topics/"), 7)
	require.Len(t, b.get(page.links("all=true")[0]).links("bindings/"), 41)

	for i := range 10 {
		b.bind(fmt.Sprint("again-", i), "shop.sales", "total")
	}
	require.Len(t, b.get(page.links("of=shop.sales")[0]).links("bindings/"), 31, "the fan that is asked for is not folded")
}

func TestBindingsAreListedAndFiltered(t *testing.T) {
	b := startRouted(t)
	require.Regexp(t, "big sql: total > 100 shop.orders exchange:events Active.*europe.*failed.*others", b.get("routing/bindings").text())
	require.Equal(t, []string{"routing/bindings/europe"}, b.get("routing/bindings?q=EUR").links("bindings/"))
	require.Equal(t, []string{"routing/bindings/big", "routing/bindings/europe"}, b.get("routing/bindings?of=shop.orders").links("bindings/"))
}

func TestLifeOfABinding(t *testing.T) {
	const page = "routing/bindings/europe"
	b := start(t)
	b.topics("orders", "orders-eu")
	b.act("messages/send", "topic", "orders", "tag", "eu", "body", "earlier")
	require.Equal(t, page, b.bind("europe", "orders", "orders-eu", "tags", "eu", "since", "earliest").address)
	b.await("messages?topic=orders-eu", "earlier")

	require.Empty(t, b.act(page+"/pause").links("/pause"))
	for _, tag := range []string{"eu", "uk"} {
		b.act("messages/send", "topic", "orders", "tag", tag, "body", "waiting in "+tag)
	}
	b.await(page, "State Paused.*Lag 2 ")
	refused := b.post(page + "/remove")
	require.Equal(t, http.StatusConflict, refused.status)
	require.Contains(t, refused.text(), "(lag 2)")

	require.Contains(t, b.get(page+"/edit").html, `value="eu"`)
	require.Contains(t, b.act(page+"/edit", "tags", "eu || uk").text(), "tags: eu || uk")
	require.Empty(t, b.act(page+"/resume").links("/resume"))
	b.await("messages?topic=orders-eu", "waiting in uk")
	b.await(page, "State Active.*Lag 0 .*History.*Edit.*Create")

	b.act(page + "/pause")
	b.act("messages/send", "topic", "orders", "tag", "eu", "body", "given up")
	require.Contains(t, b.act(page+"/remove", "discard", "true").text(), "There are no bindings")
	require.Equal(t, http.StatusNotFound, b.get(page).status)
	require.Equal(t, http.StatusNotFound, b.post(page+"/pause").status)
}

func TestWrongBindingsAreRefusedWithTheirInput(t *testing.T) {
	b := startRouted(t)
	for cause, pairs := range map[string][]string{
		"SQL92 condition is wrong": {"sql", "total >"}, "whole words": {"pattern", "a*"}, "no topic": {"to", "nowhere"}, "no exchange": {"to", "exchange:nowhere"},
		"cycle": {"to", "shop.orders"}, "name=value": {"headers", "region"}, "has the field key": {"key", "eu"}, "yesterday": {"since", "yesterday"},
	} {
		a := b.post("routing/bindings-new", append([]string{"name", "typed", "from", "audit", "to", "rest"}, pairs...)...)
		require.Equal(t, 4, a.status/100, cause)
		require.Regexp(t, cause+".*Next step", a.text())
		require.Contains(t, a.html, `value="typed"`)
	}
	require.Equal(t, http.StatusNotFound, b.get("routing/bindings/typed").status)
}

func TestEditOffersTheFilterOfTheSource(t *testing.T) {
	b := startRouted(t)
	b.act("routing/exchanges-new", "name", "by-key", "type", "direct")
	b.act("routing/exchanges-new", "name", "by-header", "type", "headers")
	b.bind("keyed", "exchange:by-key", "rest", "key", "eu")
	b.bind("headed", "exchange:by-header", "rest", "headers", "region=eu")
	for name, want := range map[string][]string{"europe": {"tags", "sql", "pattern"}, "failed": {"pattern"}, "keyed": {"key"}, "headed": {"headers", "any"}, "others": nil} {
		var fields []string
		for _, control := range formControls.FindAllString(mainForms.FindString(b.get("routing/bindings/"+name+"/edit").html), -1) {
			fields = append(fields, controlName.FindStringSubmatch(control)[1])
		}
		require.Equal(t, append(want, "ticket", "shown"), fields, name)
	}
}

func TestAHeaderWithoutAValueIsKept(t *testing.T) {
	b := start(t)
	b.topics("audit")
	b.act("routing/exchanges-new", "name", "events", "type", "headers")
	b.bind("urgent", "exchange:events", "audit", "headers", "region=eu\nurgent=")
	var stored routing.Binding
	b.api(http.MethodGet, "/bindings/urgent", "", &stored)
	require.Equal(t, map[string]string{"region": "eu", "urgent": ""}, stored.Headers)
	require.Contains(t, b.get("routing/bindings/urgent/edit").html, ">region=eu\nurgent=</textarea>")
}

func TestTheOwnerOfADestinationAgrees(t *testing.T) {
	const page = "routing/bindings/offer"
	root := start(t)
	root.becomeAdministrator()
	mei, li := root.another(), root.another()
	for name, b := range map[string]*browser{"mei": mei, "li": li} {
		b.act("sign-in", "name", name, "password", root.act("people/new", "name", name, "role", "developer").code())
		b.act("applications/new", "kind", "topic", "name", "of-"+name, "owner", name, "purpose", "x", "rate", "1")
	}
	offered := li.bind("offer", "of-li", "of-mei")
	require.Regexp(t, "Needs consent mei owns topic of-mei", offered.text())
	require.Empty(t, offered.links("/consent"))
	require.Equal(t, http.StatusForbidden, li.post(page+"/consent").status)

	require.Contains(t, mei.get(mei.get(page).links("/consent")[0]).text(), "messages of of-li into of-mei")
	require.Regexp(t, "State Active.*rights of li", mei.act(page+"/consent").text())
	require.Equal(t, http.StatusForbidden, li.post(page+"/edit", "tags", "other").status)
	require.Empty(t, li.get(page).links("/edit"), "the owner has agreed to the binding as it is")
	li.act("messages/send", "topic", "of-li", "body", "agreed")
	mei.await("messages?topic=of-mei", "agreed")

	require.Regexp(t, "Made with the rights that end.*offer of-li of-mei Stops", root.get("people/li/remove").text())
	root.act("people/li/remove", "confirm", "li")
	mei.await(page, "Stopped.*li.*State Stopped")
}

func TestLifeOfAnExchange(t *testing.T) {
	b := startRouted(t)
	require.Regexp(t, "events Topic exchange 1 unmatched.*unmatched Fanout exchange 1", b.get("routing/exchanges").text())
	require.Contains(t, b.post("routing/exchanges-new", "name", "events", "type", "direct").text(), "exists already")
	require.Contains(t, b.post("routing/exchanges/unmatched/delete").text(), "is the alternate of events")

	require.Contains(t, b.get("routing/exchanges/events/edit").html, `value="unmatched"`)
	b.act("routing/exchanges/events/edit", "alternate", "")
	require.Contains(t, b.post("routing/exchanges/unmatched/delete").text(), "has bindings: others")
	require.NotContains(t, b.act("routing/exchanges/unmatched/delete", "discard", "true").text(), "unmatched")
	require.Equal(t, http.StatusNotFound, b.get("routing/bindings/others").status)
}

func TestWhereATypedMessageWouldGo(t *testing.T) {
	b := startRouted(t)
	b.act("routing/bindings/europe/pause")
	for query, want := range map[string]string{
		"from=shop.orders&tag=pay.failed&properties=total%3D101": "shop.orders audit big → failed",
		"from=shop.orders&tag=eu":                                "shop.orders orders-eu europe .*paused",
		"from=exchange:events&tag=paid":                          "exchange:events rest others",
		"from=shop.orders&tag=us":                                "No binding leads this message",
		"from=nowhere":                                           "no topic.*Next step",
		"from=shop.orders&properties=total":                      "name=value.*Next step",
	} {
		require.Regexp(t, want, b.get("routing/explain?"+query).text(), query)
	}
	require.NotContains(t, b.get("routing/explain").text(), "Copies")
}

func TestWhereAStoredMessageWouldGo(t *testing.T) {
	b := startRouted(t)
	sent, err := b.producer().Send(t.Context(), &client.Message{Topic: names.StoredTopic("shop.orders"), Tag: "eu", Properties: map[string]string{"total": "101"}, Body: []byte("x")})
	require.NoError(t, err)
	page := b.get("messages?topic=shop.orders").links("messages/broker-a/")[0]
	b.await(page, "Copied to orders-eu") // the copies have the same ID
	for _, address := range []string{b.get(page).links("routing/explain")[0], "routing/explain?id=" + sent.ID} {
		a := b.get(address)
		require.Regexp(t, "shop.orders orders-eu europe.*shop.orders rest big → others", a.text(), address)
		require.Equal(t, []string{page}, a.links("messages/broker-a/"))
	}
	require.Contains(t, b.get(fmt.Sprint("routing/explain?shard=broker-a&position=", int64(1)<<40)).text(), "can not find message", "a position has 64 bits")
	require.Contains(t, b.get("routing/explain?tag=eu&id="+sent.ID).text(), "either about a stored message")
}

func TestJourneyFollowsCopies(t *testing.T) {
	b := startRouted(t)
	b.act("limits/set?kind=topic&subject=rest", "limit.size", "1KiB")
	page := b.act("messages/send", "topic", "shop.orders", "tag", "eu", "properties", "total=101", "body", strings.Repeat("x", 2000)).address
	b.await(page, "Refused by rest")
	b.await(page, "Copied to orders-eu.*europe")

	copied := b.get(b.get("messages?topic=orders-eu").links("messages/broker-a/")[0])
	require.Contains(t, b.get(page).links("messages/"), copied.address)
	require.Regexp(t, "This is a copy by binding europe.*The original is in shop.orders", copied.text())
	require.Contains(t, copied.links("messages/"), page)

	letters := b.await("routing/bindings", `others exchange:unmatched rest Active \S+/s – 1 `).links("dead-letters/")[0]
	require.Contains(t, b.get(letters).text(), "Refused by the destination")
}

func TestRoutingShowsMarkupAsText(t *testing.T) {
	b := start(t)
	b.topics(oddTopic, "copies")
	b.act("routing/exchanges-new", "name", "events", "type", "headers")
	b.bind("tagged", oddTopic, "exchange:events", "tags", markup)
	b.bind("marked", "exchange:events", "copies", "headers", markup+"="+markup)
	typed := url.QueryEscape(markup)
	for _, address := range []string{
		"routing", "routing?of=" + typed, "routing/bindings", "routing/bindings/tagged", "routing/bindings/tagged/edit", "routing/bindings/marked", "routing/bindings/marked/edit",
		"routing/explain?from=" + typed, "routing/explain?id=" + typed, "routing/explain?from=exchange:events&properties=" + typed + "%3D" + typed,
	} {
		a := b.get(address)
		require.NotContains(t, a.html, "<x-evil", address)
		require.Contains(t, a.html, "&gt;&lt;x-evil&gt;", address)
	}
	require.Contains(t, b.crawl("routing"), "routing/bindings/{name}/remove")
}
