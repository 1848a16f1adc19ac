package notify

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const markup = `<!channel> <at user_id="all"> [x](y)`

func example() *Message {
	return &Message{Cluster: "C", Environment: "prod", Kind: "lag", State: "firing", Meaning: "It is slow.", Next: "Add consumers.", Link: "/all", Alarms: []Alarm{
		{ID: "1", SubjectKind: "group", Subject: "G", Severity: "warning", Summary: "滞后 " + markup, Link: "/one", FiredAt: time.Unix(1, 0).UTC()},
	}}
}

type posted struct {
	*http.Request
	body []byte
}

type hook struct {
	*httptest.Server
	got chan posted
}

func newHook(t *testing.T, answer http.HandlerFunc) *hook {
	h := &hook{got: make(chan posted, 10)}
	h.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		h.got <- posted{r, body}
		answer(w, r)
	}))
	t.Cleanup(h.Close)
	return h
}

func (h *hook) address() string { return h.Listener.Addr().String() }

func says(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

// sender asks no DNS: every name is at 127.0.0.1.
func sender(t *testing.T, allow ...string) *Sender {
	s, err := New(Options{Allow: allow})
	require.NoError(t, err)
	s.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	}
	return s
}

func TestChannels(t *testing.T) {
	h := newHook(t, says(`{"errcode":0,"code":0}`))
	send := func(channel, secret string, into any) posted {
		require.NoError(t, sender(t, h.address()).Send(t.Context(), Target{channel, h.URL + "/in?key=k", secret}, example()))
		p := <-h.got
		require.NoError(t, json.Unmarshal(p.body, into))
		require.Equal(t, "k", p.URL.Query().Get("key"))
		return p
	}
	var m Message
	p := send(Webhook, "s", &m)
	require.Equal(t, example(), &m)
	require.Equal(t, "sha256="+hex.EncodeToString(mac("s", p.body)), p.Header.Get("X-MetaQ-Signature"))

	var alerts []struct {
		Labels, Annotations map[string]string
		EndsAt              time.Time
	}
	began := time.Now()
	p = send(Alertmanager, "s", &alerts)
	require.Equal(t, "/in/api/v2/alerts Bearer s", p.URL.Path+" "+p.Header.Get("Authorization"))
	require.Equal(t, map[string]string{"alertname": "lag", "service": "metaq", "cluster": "C", "environment": "prod", "severity": "warning", "group": "G"}, alerts[0].Labels)
	require.Greater(t, alerts[0].EndsAt.Sub(began), Refresh)

	var slack struct{ Text string }
	var ding, wecom struct{ Text struct{ Content string } }
	var feishu struct {
		Timestamp, Sign string
		Content         struct{ Text string }
	}
	require.Contains(t, string(send(Slack, "", &slack).body), `"mrkdwn":false`)
	require.Contains(t, string(send(WeCom, "", &wecom).body), `"msgtype":"text"`)
	query := send(DingTalk, "s", &ding).URL.Query()
	require.Equal(t, base64.StdEncoding.EncodeToString(mac("s", []byte(query.Get("timestamp")+"\ns"))), query.Get("sign"))
	send(Feishu, "s", &feishu)
	require.Equal(t, base64.StdEncoding.EncodeToString(mac(feishu.Timestamp+"\ns", nil)), feishu.Sign)
	require.NotContains(t, feishu.Content.Text, "](")
	for _, text := range []string{slack.Text, ding.Text.Content, wecom.Text.Content, feishu.Content.Text} {
		require.Regexp(t, `(?s)^\[MetaQ prod C] FIRING lag: group G.*滞后.*/one.*It is slow.*Next: Add consumers`, text)
		require.NotContains(t, text, "<")
	}
}

func TestChatsSayWhatTheyLeaveOut(t *testing.T) {
	m := example()
	m.Alarms = slices.Repeat(m.Alarms, 100)
	text := m.text(chatBytes, chatMarkup.Replace)
	require.LessOrEqual(t, len(text), chatBytes)
	require.Contains(t, text, fmt.Sprintf("\n%d more: /all", 100-strings.Count(text, "/one")))
}

func TestRefusalsAreErrorsWithoutSecrets(t *testing.T) {
	for want, answer := range map[string]http.HandlerFunc{
		"error 310000: sign not match": says(`{"errcode":310000,"errmsg":"sign not match"}`),
		"error 19021":                  says(`{"code":19021}`),
		"Cannot POST …?": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, "Cannot POST "+r.RequestURI, http.StatusNotFound)
		},
		"did not answer as":      says("<html>"),
		"404":                    http.NotFound,
		"would drop the message": http.RedirectHandler("/", http.StatusFound).ServeHTTP,
		"more than 3 redirects":  http.RedirectHandler("/", http.StatusTemporaryRedirect).ServeHTTP,
	} {
		h := newHook(t, answer)
		err := sender(t, h.address()).Send(t.Context(), Target{DingTalk, h.URL + "/hush?token=hush", "hush"}, example())
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hush")
	}
}

func TestOnlyAllowedAddressesAreReached(t *testing.T) {
	inner := newHook(t, says(""))
	outer := newHook(t, http.RedirectHandler(inner.URL, http.StatusTemporaryRedirect).ServeHTTP)
	named := strings.Replace(inner.URL, "127.0.0.1", "hook.test", 1)
	send := func(url string, allow ...string) error {
		return sender(t, allow...).Send(t.Context(), Target{Channel: Webhook, Address: url}, example())
	}
	require.ErrorIs(t, send(inner.URL), ErrNotAllowed)
	require.ErrorIs(t, send(inner.URL, outer.address()), ErrNotAllowed, "another port")
	require.ErrorIs(t, send(outer.URL, outer.address()), ErrNotAllowed, "after a redirect")
	require.ErrorIs(t, send(named, "hook.test"), ErrNotAllowed, "the name leads to a private address")
	require.Empty(t, inner.got)

	require.NoError(t, send(outer.URL, outer.address(), inner.address()))
	p := <-inner.got
	require.Contains(t, string(p.body), `"kind":"lag"`)
	require.Empty(t, p.Referer())
	require.NoError(t, send(named, inner.address()))
}

// This only compares addresses; it connects to nothing.
func TestAllowList(t *testing.T) {
	list := sender(t, "Hook.test", "*.chat.test:443", "10.1.0.0/16").allow
	permits := func(host, at string) bool { return list.permits(host, netip.MustParseAddrPort(at)) }
	require.True(t, permits("HOOK.test.", "192.0.2.1:80"))
	require.True(t, permits("a.chat.test", "192.0.2.1:443"))
	require.True(t, permits("any.test", "[::ffff:10.1.2.3]:80"))
	require.False(t, permits("a.chat.test", "192.0.2.1:80"))
	require.False(t, permits("achat.test", "192.0.2.1:443"))
	require.False(t, permits("a.hook.test", "192.0.2.1:443"))
	for _, local := range []string{"10.2.0.1", "0.0.0.0", "100.64.0.1", "[::1]", "[fe80::1]", "[::ffff:127.0.0.1]", "[64:ff9b::7f00:1]"} {
		require.False(t, permits("hook.test", local+":80"), local)
	}
	for _, bad := range []string{"*", "http://hook.test", "10.0.0.0/33", "hook.test:0", "a*.test"} {
		_, err := New(Options{Allow: []string{bad}})
		require.ErrorContains(t, err, "alarm-allow", bad)
	}
}

func TestTheAlertsOfARestoredCopyAreOthersThanThoseOfTheOriginal(t *testing.T) {
	m := &Message{Cluster: "C", Kind: "lag", State: "firing", Alarms: []Alarm{{SubjectKind: "group", Subject: "g"}}}
	require.NotContains(t, alerts(m, time.Now())[0]["labels"], "restored")
	m.Restored = true
	require.Contains(t, alerts(m, time.Now())[0]["labels"], "restored")
	require.Equal(t, "[MetaQ C, restored copy] FIRING lag: group g", m.title())
}
