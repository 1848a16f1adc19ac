package console_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/console"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/testing/xatest"
)

const (
	markup   = `"'><x-evil>`
	oddTopic = "a%41|b" // valid, and in need of escaping in an address
)

// Other alarms, such as for a slow sync, may be gone when their links are followed.
var (
	anyAlarm     = regexp.MustCompile(`^/alarms/.*-`)
	lastingAlarm = regexp.MustCompile(`lag-age|dead-letters`)
)

// furnish gives every page something to show, with markup wherever users can write.
func (b *browser) furnish() {
	b.furnishAccess()
	b.furnishMessaging()
}

func (b *browser) furnishAccess() {
	b.act("people/tokens/new", "name", "deploy", "role", "viewer", "days", "1")
	b.act("keys/service", "name", "shop", "owner", "root")
	b.act("keys/rules/set", "user", "shop", "resource", "Topic:"+markup, "actions", "pub, sub", "sources", "10.0.0.0/8")
}

// furnishRouting adds bindings in each state that has buttons of its own. If owner is another user, one of them waits for that user's consent.
func (b *browser) furnishRouting(owner string) {
	b.act("applications/new", "kind", "topic", "name", "inbox", "owner", owner, "purpose", "x", "rate", "1")
	b.act("topics-new", "name", "copies", "queues", "1")
	b.act("routing/exchanges-new", "name", "events", "type", "direct")
	b.act("routing/exchanges-new", "name", "unused", "type", "fanout")
	b.act("routing/bindings-new", "name", "all", "from", oddTopic, "to", "exchange:events", "since", "earliest")
	b.act("routing/bindings-new", "name", "marked", "from", "exchange:events", "to", "copies", "key", markup)
	b.act("routing/bindings-new", "name", "offered", "from", "exchange:events", "to", "inbox", "key", "other")
	b.act("routing/bindings-new", "name", "resting", "from", "exchange:events", "to", "copies", "key", "other")
	b.act("routing/bindings/resting/pause")
}

// furnishMessaging is the part of furnish that needs no users.
func (b *browser) furnishMessaging() {
	b.furnishReceiver()
	b.act("topics-new", "name", oddTopic, "queues", "1")
	b.act("topics-new", "name", "branches", "queues", "1")
	c := b.client(client.WithName(markup))
	b.consume(c, "stuck", oddTopic, markup, b.hang)
	b.consume(c, "failing", oddTopic, "", func(*client.Delivery) error { return client.DeadLetter(errors.New(markup)) })
	for _, delay := range []string{"0", "0", "3600"} {
		b.act("messages/send", "topic", oddTopic, "body", markup, "tag", markup, "keys", markup, "properties", markup+"="+markup, "delay", delay)
	}
	p, err := c.Producer(client.ProducerGroup("shop"), client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Undecided }))
	require.NoError(b, err)
	go p.SendInTransaction(b.Context(), &client.Message{Topic: oddTopic, Body: []byte(markup), Keys: []string{markup}}, func(context.Context, string) error { return b.hang(nil) })
	for _, xid := range []string{"1:aa:", "1:bb:"} {
		require.NoError(b, xatest.Prepare(b.Context(), b.addr, nil, xid, "branches", markup))
	}
	b.act("branches/broker-a/1:bb:/rollback")
	if b.kafkaAddr != "" {
		b.openKafkaTransaction(markup, "branches")
		b.furnishQueues()
	}
	b.act("alarms/rules/edit", "kind", "lag-age", "subject", "stuck", "threshold", "0", "for", "0")
	b.act("alarms/silences/new", "subject", markup, "reason", markup, "hours", "1")
	b.api(http.MethodPut, "/environment", `{"name":"test","mode":"trial","rules":[{"check":"rate","max":10}]}`, nil)
	for name, rate := range map[string]string{"modest": "1", "greedy": "99"} {
		b.act("applications/new", "kind", "topic", "name", name, "owner", "root", "purpose", markup, "rate", rate, "bytes", "1", "members", "1")
	}
	b.act(b.await("alarms", "New dead letters · failing").links("alarms/dead-letters")[0] + "/take")
	b.await("groups/stuck", "Skip message")
	b.await("transactions", "1 connected")
}

// startWithKafka is start for a server with the ports of Kafka and AMQP, which package metaqtest does not open.
func startWithKafka(t *testing.T) *browser {
	folder := t.TempDir() // first, so that it outlasts the node
	node := testcluster.NewNode(t)
	node.Start(t.Context(), testcluster.Config{
		Settings: map[string]string{
			"data": folder, "segment-bytes": "16MiB", "durability": "async", "disk-stop-use": "100", "disk-max-use": "100",
			"sample-interval": "100ms", "alarm-allow": "127.0.0.1",
		},
		Kafka: true, AMQP: true, Configure: func(o *server.Options) { o.Log = slog.New(slog.DiscardHandler) },
	})
	node.WaitOpen()
	return (&browser{TB: t, addr: node.Addr(), kafkaAddr: node.KafkaAddr(), amqpAddr: node.AMQPAddr()}).another()
}

// openKafkaTransaction leaves a transaction open with one record.
func (b *browser) openKafkaTransaction(id, topic string) {
	c, err := kafkatest.Dial(b.kafkaAddr)
	require.NoError(b, err)
	defer c.Close()
	p := &kafkatest.Producer{TransactionalID: id}
	require.NoError(b, p.Init(c))
	require.NoError(b, p.Send(c, topic, 0, markup))
}

func TestAGroupNamesTheTransactionThatItWaitsFor(t *testing.T) {
	b := startWithKafka(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	b.consume(b.client(), "billing", "orders", "", func(*client.Delivery) error { return nil })
	b.openKafkaTransaction("job", "orders")
	b.act("alarms/rules/edit", "kind", "lag-age", "subject", "billing", "threshold", "0", "for", "0")
	b.await("transactions", "1 sent")
	b.act(b.await("groups/billing", "waits for the Kafka transaction of job").links("kafka-transactions/abort")[0])
	require.NotContains(t, b.get("groups/billing").text(), "waits for the Kafka transaction")
	require.Contains(t, b.get("changes").text(), "Kafka transaction")
}

// crawl follows links, checks each page, and returns an address for each route that it has reached.
func (b *browser) crawl(queue ...string) map[string]string {
	routes := http.NewServeMux()
	for _, pattern := range slices.Concat(console.Pages, console.Actions) {
		routes.Handle("/"+pattern, http.NotFoundHandler())
	}
	reached, seen := map[string]string{}, map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		u, err := url.Parse("/" + queue[0])
		require.NoError(b, err)
		shape := u.Path + "?" + strings.Join(slices.Sorted(maps.Keys(u.Query())), "&")
		if seen[shape] || anyAlarm.MatchString(u.Path) && !lastingAlarm.MatchString(u.Path) {
			continue
		}
		seen[shape] = true
		a := b.get(queue[0])
		require.Equal(b, http.StatusOK, a.status, "%s: %s", u, a.text())
		require.Equal(b, ui.Policy, a.header.Get("Content-Security-Policy"))
		require.Equal(b, "nosniff", a.header.Get("X-Content-Type-Options"))
		if _, pattern := routes.Handler(httptest.NewRequest(http.MethodGet, u.String(), nil)); reached[pattern[1:]] == "" {
			reached[pattern[1:]] = queue[0]
		}
		if strings.HasPrefix(a.header.Get("Content-Disposition"), "attachment") {
			continue
		}
		for _, bad := range []string{"<x-evil", "%!", "ZgotmplZ", " style="} {
			require.NotContains(b, a.html, bad, queue[0])
		}
		require.LessOrEqual(b, len(a.html), maxPage, queue[0])
		queue = append(queue, a.links("")...)
	}
	return reached
}

func TestEveryRouteIsGuarded(t *testing.T) {
	root := startWithKafka(t)
	root.becomeAdministrator()
	viewer, stranger := root.another(), root.another()
	viewer.act("sign-in", "name", "support", "password", root.act("people/new", "name", "support", "role", "viewer").code())
	root.abandonTransactions("forgotten")
	root.furnish()
	root.furnishRouting("support")
	reached := root.crawl("", "search?q="+url.QueryEscape(markup), "dead-letters/failing/stop", "groups/stuck/resume", "storage/give-up", "storage/claim", "storage/disown",
		"messages?topic="+url.QueryEscape(oddTopic))
	require.ElementsMatch(t, slices.Concat(console.Pages, console.Actions), slices.Collect(maps.Keys(reached)))

	for _, address := range reached {
		require.Equal(t, "sign-in?next="+url.QueryEscape("/console/"+address), stranger.get(address).address)
	}
	root.header.Set("Origin", "https://shop.example")
	for _, pattern := range console.Actions {
		address := reached[pattern]
		require.Contains(t, root.get(address).text(), "To undo")
		require.Equal(t, http.StatusForbidden, root.post(address).status, address)
		require.Contains(t, stranger.post(address).address, "sign-in")

		subject, _ := url.PathUnescape(strings.Split(address+"/", "/")[1])
		a := viewer.post(address, "confirm", subject, "name", "x", "topic", oddTopic, "to", "earliest", "body", "x", "group", "stuck", "role", "operator", "days", "1")
		want := http.StatusForbidden
		if strings.HasSuffix(pattern, "tokens/revoke") { // the tokens of others are hidden
			want = http.StatusNotFound
		}
		require.Equal(t, want, a.status, "%s: %s", address, a.text())
	}
	require.Empty(t, viewer.get("groups/stuck").links("/skip"))
	require.Contains(t, root.get("delayed").text(), markup, "nothing was recalled")
}

func TestSessions(t *testing.T) {
	b := start(t)
	require.Empty(t, b.get("sign-in").address, "without users nothing is in the way")
	password := b.becomeAdministrator()

	phone := b.another()
	form := phone.get("topics?q=a").address
	wrong := phone.post(form, "name", "root", "password", "not-the-password")
	require.Equal(t, http.StatusUnauthorized, wrong.status)
	require.NotContains(t, wrong.html, "not-the-password")
	require.Equal(t, "topics?q=a", phone.act(form, "name", "root", "password", password).address)

	require.Contains(t, b.act("people/root/sign-out").address, "sign-in")
	require.Equal(t, form, phone.get("topics?q=a").address)

	phone.header.Set("X-Forwarded-Proto", "https")
	phone.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	cookie, attributes, _ := strings.Cut(phone.post(form, "name", "root", "password", password).header.Get("Set-Cookie"), ";")
	require.Contains(t, attributes, "HttpOnly; Secure; SameSite=Lax")

	copied := b.another()
	copied.header.Set("Cookie", cookie)
	require.Equal(t, "account", copied.get("account").address)
	copied.act("sign-out")
	require.Contains(t, copied.get("account").address, "sign-in", "the server has ended the session")
}

func TestRootLeadsOnlyBrowsersToTheConsole(t *testing.T) {
	b := start(t)
	require.Contains(t, b.do(http.MethodGet, "/", "", "").html, `href="/metrics"`)
	b.header.Set("Accept", "text/html,*/*;q=0.8")
	require.Contains(t, b.do(http.MethodGet, "/", "", "").text(), "Overview")
	b.header.Set("Host", "shop.example")
	refused := b.get("topics")
	require.Equal(t, http.StatusForbidden, refused.status)
	require.Contains(t, refused.text(), "http-hosts")
}

func TestBadInputShowsCauseAndNextStep(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders", "type", "NORMAL")
	require.Regexp(t, "message.type.NORMAL", b.get("topics/orders").text())
	b.act("groups-new", "name", "billing")
	for cause, a := range map[string]answer{
		"no topic": b.get("topics/" + url.PathEscape(markup)), "nothing at this address": b.get("messages/a/b"), "cannot be read": b.get("topics?q=%zz"),
		"whole number": b.post("topics-new", "name", "x", "queues", "4294967297"), "is not orders": b.post("topics/orders/delete", "confirm", "other"),
		"contradicts": b.post("topics-new", "name", "x", "type", "FIFO", "attributes", "message.type=LITE"),
		"yesterday":   b.get("groups/billing/reset?topic=orders&to=yesterday"), "cursor": b.get("messages?topic=orders&cursor=!"),
		"larger than 1 MiB": b.post("messages/send", "body", strings.Repeat("x", 1<<20)), "xml": b.get("dead-letters/billing/export?format=xml"),
	} {
		require.Equal(t, 4, a.status/100, cause)
		require.Regexp(t, cause+".*Next step", a.text())
		require.NotContains(t, a.html, "<x-evil")
	}
	require.Contains(t, b.post("messages/send", "topic", "no name", "body", "typed with care").html, ">typed with care</textarea>")
	require.Equal(t, http.StatusNotFound, b.get("topics/x").status)
	b.crawl("") // the pages of an almost empty server
}
