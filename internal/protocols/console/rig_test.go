package console_test

import (
	"context"
	"encoding/json"
	"html"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

const maxPage = 100 << 10

// browser is somebody's cookies at a server.
type browser struct {
	testing.TB
	server *metaqtest.Server // nil in a cluster
	addr   string
	http   *http.Client
	header http.Header

	kafkaAddr, amqpAddr string // empty unless startWithKafka has made the server
}

type answer struct {
	status  int
	header  http.Header
	address string // after redirects, below /console/
	html    string
}

func start(t testing.TB, options ...metaqtest.Option) *browser {
	options = append([]metaqtest.Option{
		metaqtest.Setting("sample-interval", "100ms"), metaqtest.Setting("alarm-allow", "127.0.0.1"), metaqtest.Logger(slog.New(slog.DiscardHandler)),
	}, options...)
	s := metaqtest.Start(t, options...)
	return (&browser{TB: t, server: s, addr: s.Addr()}).another()
}

func (b *browser) another() *browser {
	jar, _ := cookiejar.New(nil)
	other := &browser{b.TB, b.server, b.addr, &http.Client{Jar: jar, Transport: &http.Transport{}}, http.Header{}, b.kafkaAddr, b.amqpAddr}
	b.Cleanup(other.http.CloseIdleConnections)
	return other
}

func (b *browser) do(method, path, contentType, body string) answer {
	b.Helper()
	r, err := http.NewRequest(method, "http://"+b.addr+path, strings.NewReader(body))
	require.NoError(b, err)
	r.Header.Set("Content-Type", contentType)
	maps.Copy(r.Header, b.header)
	r.Host = b.header.Get("Host")
	response, err := b.http.Do(r)
	require.NoError(b, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	return answer{response.StatusCode, response.Header, strings.TrimPrefix(response.Request.URL.RequestURI(), "/console/"), string(content)}
}

func (b *browser) get(address string) answer {
	return b.do(http.MethodGet, "/console/"+address, "", "")
}

func (b *browser) post(address string, pairs ...string) answer {
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	return b.do(http.MethodPost, "/console/"+address, "application/x-www-form-urlencoded", form.Encode())
}

// act posts a form that has to succeed.
func (b *browser) act(address string, pairs ...string) answer {
	b.Helper()
	a := b.post(address, pairs...)
	require.Equal(b, http.StatusOK, a.status, a.text())
	return a
}

func (b *browser) api(method, path, body string, result any) {
	b.Helper()
	a := b.do(method, "/api/v1"+path, "application/json", body)
	require.Less(b, a.status, 300, a.html)
	if result != nil {
		require.NoError(b, json.Unmarshal([]byte(a.html), result))
	}
}

// await reloads a page until its text matches.
func (b *browser) await(address, pattern string) answer {
	b.Helper()
	for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); ; <-tick {
		a := b.get(address)
		if regexp.MustCompile(pattern).MatchString(a.text()) || time.Now().After(end) {
			require.Regexp(b, pattern, a.text())
			return a
		}
	}
}

// becomeAdministrator makes the first user, root, signs in, and returns the password.
func (b *browser) becomeAdministrator() string {
	var made struct{ Password string }
	b.api(http.MethodPost, "/access/init", `{"name":"root"}`, &made)
	b.act("sign-in", "name", "root", "password", made.Password)
	return made.Password
}

func (b *browser) client(options ...client.Option) *client.Client {
	c, err := client.New(b.addr, append(options, client.WithLogger(slog.New(slog.DiscardHandler)))...)
	require.NoError(b, err)
	b.Cleanup(func() { c.Close() })
	return c
}

func (b *browser) consume(c *client.Client, group, topic, tag string, handle func(*client.Delivery) error, options ...client.ConsumerOption) {
	options = append(options, client.Subscribe(topic, tag), client.FromFirst(), client.CommitEvery(50*time.Millisecond))
	k, err := c.Consumer(group, func(_ context.Context, d *client.Delivery) error { return handle(d) }, options...)
	require.NoError(b, err)
	require.NoError(b, k.Ready(b.Context()))
}

func (b *browser) producer() *client.Producer {
	p, err := b.client().Producer()
	require.NoError(b, err)
	return p
}

// flood sends n small messages as fast as they are stored.
func (b *browser) flood(p *client.Producer, topic string, n int) {
	const window = 256
	results := make(chan error, window)
	for i := range n + window {
		if i >= window {
			require.NoError(b, <-results)
		}
		if i < n {
			p.SendAsync(b.Context(), &client.Message{Topic: topic, Body: []byte("hay")}, func(_ client.Sent, err error) { results <- err })
		}
	}
}

// hang is a handler that returns when the test ends.
func (b *browser) hang(*client.Delivery) error {
	<-b.Context().Done()
	return nil
}

var (
	tags  = regexp.MustCompile(`(<[^>]*>)+`)
	hrefs = regexp.MustCompile(`<a [^>]*href="/console/([^"]*)"`)
)

// text is what a reader sees of the main part, with a space for each run of tags.
func (a answer) text() string {
	return html.UnescapeString(tags.ReplaceAllString(a.html[max(strings.Index(a.html, "<main"), 0):], " "))
}

// links lists the addresses that contain a text.
func (a answer) links(part string) (list []string) {
	for _, m := range hrefs.FindAllStringSubmatch(a.html, -1) {
		if strings.Contains(m[1], part) && !strings.HasPrefix(m[1], "preferences") {
			list = append(list, html.UnescapeString(m[1]))
		}
	}
	return list
}

// code is the first text that the page offers to copy.
func (a answer) code() string {
	_, rest, _ := strings.Cut(a.html, `<pre tabindex="0"><code>`)
	code, _, _ := strings.Cut(rest, "</code>")
	return html.UnescapeString(code)
}
