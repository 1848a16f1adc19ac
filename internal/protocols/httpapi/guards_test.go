package httpapi

import (
	"bytes"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestPagesOfOtherOriginsChangeNothing(t *testing.T) {
	r := start(t)
	for _, header := range [][]string{{"Origin", "http://shop.test"}, {"Origin", "null"}, {"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}} {
		r.refused("403 cross-origin", "POST /topics/T/messages", "x", header...)
	}
	r.refused("404 topic-not-found", "GET /topics/T", "")
	r.do("POST /topics/T/messages", "x", "Origin", r.server.URL)
}

// Over plain HTTP a browser sends no Sec-Fetch-Site, and nginx replaces Host with the address in proxy_pass.
func TestTheOriginOfExternalURLIsTrustedBehindAProxy(t *testing.T) {
	const send = "POST /topics/T/messages"
	for externalURL, origin := range map[string]string{
		"http://mq.test:8081": "http://mq.test:8081", "http://MQ.test:80/metaq/": "http://mq.test", "https://[2001:db8::1]:443": "https://[2001:db8::1]",
	} {
		r := start(t, func(o *Options) { o.Config.ExternalURL = externalURL })
		r.do(send, "x", "Origin", origin)
		r.refused("403 cross-origin", send, "x", "Origin", origin, "Sec-Fetch-Site", "cross-site")
		for _, other := range []string{"http://mq.test:8082", "https://mq.test", "http://mq.test.shop.test", "null"} {
			r.refused("403 cross-origin", send, "x", "Origin", other)
		}
	}

	p := start(t).refused("403 cross-origin", send, "x", "Origin", "http://mq.test", "Host", "127.0.0.1:8080")
	require.Contains(t, p.Cause, `Origin header "http://mq.test" does not match the Host header "127.0.0.1:8080"`)
	require.Equal(t, "external-url", p.Setting)
}

func TestWithoutUsersOnlyKnownNamesAreServed(t *testing.T) {
	r := start(t, func(o *Options) { o.Config.Hosts = []string{"mq.test"} })
	for _, host := range []string{"shop.test", "localhost.shop.test:8080", "127.0.0.1.shop.test"} {
		require.Equal(t, "http-hosts", r.refused("403 unknown-host", "GET /topics", "", "Host", host, "Authorization", "Bearer x").Setting)
	}
	for _, host := range []string{"localhost:1", "[::1]:8080", "MQ.test."} {
		r.do("GET /topics", "", "Host", host)
	}
}

func TestAProxyOnThisMachineIsNotLoopback(t *testing.T) {
	r := start(t)
	for _, header := range []string{"X-Forwarded-For", "Forwarded", "X-Real-IP"} {
		r.refused("403 no-permission", "POST /topics", `{"name":"T"}`, header, "127.0.0.1", "Metaq-Client", "127.0.0.1:1")
		r.do("POST /topics/open/messages", "x", header, "127.0.0.1")
	}
}

func TestAProxyOnThisMachineNamesItsClient(t *testing.T) {
	a := New(Options{Router: leader.New(leader.Options{})})
	from := func(peer string, forwarded ...string) string {
		r := httptest.NewRequest("GET", "http://localhost/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = peer, forwarded
		a.inspect(r)
		c, err := a.Caller(r)
		require.NoError(t, err)
		require.Equal(t, broker.Viewer, c.Role)
		return c.Addr.String()
	}
	for hops, want := range map[string]string{
		"192.0.2.7": "192.0.2.7:0", "127.0.0.1, 192.0.2.9, 192.0.2.7": "192.0.2.7:0", "192.0.2.7:4711": "192.0.2.7:4711", "2001:db8::1%<b>": "[2001:db8::1]:0",
		"192.0.2.7, 127.0.0.1": "0.0.0.0:0", "::ffff:127.0.0.1": "0.0.0.0:0", "[::1]:1": "0.0.0.0:0", "192.0.2.7,": "0.0.0.0:0", "unknown": "0.0.0.0:0",
	} {
		require.Equal(t, want, from("127.0.0.1:1", "192.0.2.1", hops), hops)
	}
	require.Equal(t, "192.0.2.2:1", from("192.0.2.2:1", "192.0.2.7"), "others are not believed")
}

// byRole takes the name of a role for a token.
func byRole(o *Options) {
	o.Authenticate = func(c *broker.Caller, secret string) error {
		c.User, c.Role = secret, broker.Role(secret)
		return nil
	}
}

func TestEachRouteNeedsItsRole(t *testing.T) {
	r := start(t, byRole)
	for role, lines := range map[broker.Role][]string{
		broker.Viewer: {
			"GET /topics", "GET /topics/T", "GET /topics/T/messages", "GET /topics/T/events?for=1ms", "GET /groups", "GET /groups/G", "GET /groups/G/events?for=1ms",
			"GET /groups/G/offsets/T", "GET /clients", "GET /messages/x", "GET /messages/a/1", "GET /messages/a/1/body", "GET /messages/a/1/groups", "GET /traces/x",
			"GET /dead-letters", "GET /dead-letters/G", "GET /dead-letters/G/reasons", "GET /dead-letters/G/export", "GET /resends", "GET /resends/x",
			"GET /resends/x/events", "GET /timers", "GET /timers/a/1", "GET /transactions", "GET /transactions/a/1", "GET /abandoned-transactions", "GET /settings", "GET /shards",
			"GET /shards/events?for=1ms", "GET /cluster", `POST /groups/G/reset|{"topic":"T","to":"0","dry_run":true}`, `POST /dead-letters/G/resend|{"dry_run":true}`,
		},
		broker.Developer: {
			`POST /topics|{"name":"T"}`, `POST /groups|{"name":"G"}`, "POST /topics/T/messages", `POST /topics/T/batch|{"messages":[{}]}`, "GET /groups/G/members/x",
			`POST /topics/T/recall|{"recall_handle":""}`, "POST /topics/T/receive?group=G", `POST /topics/T/ack?group=G|{"receipts":[]}`,
			`POST /topics/T/extend?group=G&invisible=1s|{"receipt":""}`,
		},
		broker.Operator: {
			"POST /topics/T/purge",
			"PATCH /topics/T|{}", "DELETE /topics/T", "PATCH /groups/G|{}", "DELETE /groups/G", "DELETE /groups/G/offsets/T", `POST /groups/G/reset|{"topic":"T"}`,
			`POST /groups/G/members/x/consume|{"shard":"a","position":1}`, "POST /dead-letters/G/resend|{}", "POST /dead-letters/G/a/1/resend", "DELETE /resends/x",
			"DELETE /timers/a/1", "POST /transactions/a/1/commit", "POST /transactions/a/1/rollback", "POST /transactions/a/1/resume", "POST /transactions/a/1/dismiss",
			"POST /cluster/move-leader|{}",
			`POST /cluster/switchover|{"region":"x"}`,
			`POST /cluster/remove|{"node":"x"}`, `POST /cluster/add|{"node":"x"}`, `POST /cluster/promote|{"node":"x"}`, `POST /cluster/replace|{"node":"x"}`,
			"POST /cluster/rebalance|{}",
		},
		broker.Administrator: {"PATCH /settings|{}", `POST /cluster/recover|{"shard":"x"}`},
	} {
		for _, line := range lines {
			line, body, _ := strings.Cut(line, "|")
			r.refused("401 unauthenticated", line, body)
			for _, other := range []broker.Role{broker.Viewer, broker.Developer, broker.Operator} {
				if !other.Includes(role) {
					r.refused("403 no-permission", line, body, "Cookie", SessionCookie+"="+string(other))
				}
			}
			require.NotContains(t, []int{401, 403, 500}, r.open(line, body, "Authorization", "Bearer "+string(role), "Host", "any.test").StatusCode, line)
		}
	}
}

func TestBadRequestsAreToldWhy(t *testing.T) {
	r := start(t)
	r.do("POST /topics/T/messages", "x")
	r.do("POST /groups", `{"name":"G"}`)
	for want, lines := range map[string][]string{
		"404 unknown-route":      {"GET /nothing"},
		"405 method-not-allowed": {"PUT /topics"},
		"400 malformed-request":  {"POST /topics", "POST /topics|{", "GET /topics?search=%zz", "GET /topics/%ff", "POST /topics/T/messages?tag=a;b"},
		"404 not-found":          {"GET /messages/nowhere/0", "POST /topics/T/messages?shard=nowhere"},
		"404 no-message":         {"GET /messages/broker-a/9223372036854775807", "GET /messages/x?topic=T", "DELETE /timers/broker-a/3"},
		"404 group-not-found":    {"GET /groups/H", "GET /dead-letters/H", "GET /dead-letters/H/export", `POST /groups/G/reset|{"topic":"T","like_group":"H"}`},
		"409 conflict":           {`POST /topics|{"name":"T"}`, `POST /groups|{"name":"G"}`, "POST /cluster/move-leader|{}"},
		"409 not-online":         {"GET /groups/G/members/x"},
		"422 invalid-name":       {"POST /topics/a%0Ab/messages", "POST /topics/T/receive?group=a*b"},
		"422 invalid-queue":      {"POST /topics/T/messages?queue=8", `POST /groups/G/reset|{"topic":"T","to":"0","queue":8}`},
		"422 message-illegal":    {"POST /topics/T/messages?tag=a%02DELAY%013", "POST /topics/T/messages?property==x", "POST /topics/T/messages?delay=9999h"},
		"422 bad-expression":     {"GET /topics/T/messages?sql=a+%3D", "GET /topics/T/events?sql=(", "POST /topics/T/receive?group=G&sql=("},
		"422 invalid-parameter": {
			"DELETE /topics/T?dry_run=true", `POST /groups/G/reset|{"topic":"T","to":"latest","dryrun":true}`, `POST /topics|{"name":"<b>"}`,
			`PATCH /topics/T|{"attributes":{"colour":"red"}}`, `PATCH /topics/T|{"write_queues":9}`, `PATCH /groups/G|{"retry_max":4294967296}`,
			"GET /timers?cursor=x", "GET /timers?cursor=bnVsbA", "GET /topics/T/messages?from=yesterday", "POST /topics/T/messages?delay=5",
			"POST /topics/T/messages?queue=4294967296", "POST /topics/T/messages?key=a+b", "POST /topics/T/receive?group=G&wait=1h", "DELETE /topics/TBW102",
			`POST /topics/T/ack?group=G|{"receipts":["x"]}`, `POST /groups/G/reset|{"topic":"T","to":"5","queue":0}`, `POST /topics/T/batch|{"messages":[]}`,
			`POST /topics/T/batch|{"messages":[{"body":"good"},{"body":"a","body_base64":"YQ=="}]}`,
		},
	} {
		for _, line := range lines {
			line, body, _ := strings.Cut(line, "|")
			r.refused(want, line, body)
		}
	}
	require.EqualValues(t, 1, ask[manage.Topic](r, "GET /topics/T", "").Messages)
}

func TestLimitsNameThemselves(t *testing.T) {
	r := start(t)
	require.Equal(t, "1000", r.refused("422 invalid-parameter", "GET /topics?limit=1001", "").Limit)
	r.do("POST /topics/T/messages", strings.Repeat("x", 300<<10))
	for _, length := range []int64{-1, 300<<10 + 1} {
		w, request := httptest.NewRecorder(), httptest.NewRequest("POST", r.server.URL+Prefix+"/topics/T/messages", bytes.NewReader(make([]byte, 300<<10+1)))
		request.ContentLength = length
		r.api.ServeHTTP(w, request)
		require.Equal(t, 413, w.Code)
		require.Contains(t, w.Body.String(), `"limit":"307200","setting":"max-message-bytes"`)
	}
	require.Eventually(t, func() bool { return r.api.opts.Router.Memory().Stats().Reserved == 0 }, time.Minute, time.Millisecond)

	c := *r.b.Config()
	c.MaxTopics = 1
	r.b.Configure(c)
	for line, body := range map[string]string{"POST /topics": `{"name":"U"}`, "POST /topics/U/messages": "x"} {
		p := r.refused("409 limit-reached", line, body)
		require.Equal(t, "max-topics 1", p.Setting+" "+p.Limit)
	}
	r.api.streams.Store(maxStreams)
	require.Equal(t, "1024", r.refused("429 busy", "GET /topics/T/events", "").Limit)
}

func TestDescription(t *testing.T) {
	text := start(t).do("GET /openapi.json", "")
	for _, part := range []string{`"openapi":"3.1.0"`, `"/topics/{topic}/receive"`, `"application/problem+json":{"schema":{"$ref":"#/components/schemas/Problem"}}`} {
		require.Contains(t, text, part)
	}
}
