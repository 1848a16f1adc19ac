package apiclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/transport/secrecy"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// Client calls one server or cluster. It keeps no connection open.
type Client struct {
	Agent string // replaces the User-Agent of Go
	// Address is the host:port of any of the server's ports, or the URL of a proxy. Several addresses, separated by ";", are tried in
	// order.
	Address string
	Token   string        // may be empty
	Timeout time.Duration // for each request; 0 means no timeout
	TLS     *tls.Config   // nil: plain text, unless Address is an https URL
	// DialTimeout limits the time for connecting. The default is half of Timeout.
	DialTimeout time.Duration
	// AccessKey and SecretKey are a credential in place of Token. Without TLS they sign the request.
	AccessKey, SecretKey string
	// AllowPlainSecrets sends all secrets without TLS as with it. Otherwise they go in plain text only to loopback.
	AllowPlainSecrets bool
	// Classic wraps requests in the classic protocol. Requests without a credential then have the rights of classic administration.
	Classic bool
	// Dial, if it is set, makes the connections of plain HTTP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// DropCredential makes further requests anonymous. A route that needs no credential still refuses one that has expired.
func (c *Client) DropCredential() { c.Token, c.AccessKey, c.SecretKey = "", "", "" }

// Bytes is a request body that is sent unchanged, without JSON encoding.
type Bytes []byte

// Reading is a function that reads the response body itself. Pass it to [Client.Do] instead of a value to decode into.
type Reading func(body io.Reader) error

// Query is the body of a request that changes nothing although its method is not GET.
type Query struct{ Body any }

// Do sends in as JSON to a path below /api/v1, and decodes the response into out; both may be nil. An error response is returned as a
// [*problem.Problem]. Do tries the next address if the request was not served or, for a read-only request, if the response was lost.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) (err error) {
	query, reads := in.(Query)
	if reads {
		in = query.Body
	}
	_, streams := out.(Reading) // it may have got a part of the answer
	reads = (reads || method == http.MethodGet) && !streams
	body, raw := in.(Bytes)
	if in != nil && !raw {
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	var answered error // more informative than an error that a later address is down
	for address := range strings.SplitSeq(strings.Trim(c.Address, "; "), ";") {
		if address = strings.TrimSpace(address); !strings.Contains(address, "://") {
			address = c.scheme() + address
		}
		err = c.do(ctx, method, strings.TrimSuffix(address, "/")+"/api/v1"+path, body, out)
		if ctx.Err() != nil || !NotServed(err) && !(reads && unanswered(err)) {
			return err
		}
		if p, ok := errors.AsType[*problem.Problem](err); ok && answered == nil {
			answered = p
		}
	}
	return cmp.Or(answered, err)
}

// NotServed reports whether an error proves that a request has not reached a server that could serve it.
func NotServed(err error) bool {
	op, network := errors.AsType[*net.OpError](err)
	return network && op.Op == "dial" || isStarting(err)
}

// unanswered reports whether a node has failed during a request, or has found no leader.
func unanswered(err error) bool {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p.Status == http.StatusServiceUnavailable
	}
	return errors.As(err, new(net.Error)) || errors.Is(err, io.ErrUnexpectedEOF)
}

func (c *Client) scheme() string {
	if c.TLS != nil {
		return "https://"
	}
	return "http://"
}

func (c *Client) do(ctx context.Context, method, target string, body []byte, out any) error {
	r, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if c.TLS != nil && r.URL.Scheme != "https" {
		return fmt.Errorf("TLS was asked for, but the address begins with %s://: leave that out", r.URL.Scheme)
	}
	r.Header.Set("Content-Type", "application/json")
	if c.Agent != "" {
		r.Header.Set("User-Agent", c.Agent)
	}
	dialer := net.Dialer{Timeout: cmp.Or(c.DialTimeout, c.Timeout/2)} // so that it fails as a dial, and the next address is tried
	secure := tlsDialer{tls.Dialer{NetDialer: &dialer, Config: c.TLS}}
	transport := &http.Transport{DialContext: dialer.DialContext, DialTLSContext: secure.dial, DisableKeepAlives: true}
	if c.Dial != nil {
		transport.DialContext = c.Dial
	}
	exposed := r.URL.Scheme != "https" && !c.AllowPlainSecrets
	if exposed && (c.Token != "" || r.URL.User != nil || secrecy.InRoute(method, r.URL.EscapedPath())) {
		transport.DialContext = secrecy.OnlyLoopback(transport.DialContext)
	}
	client := http.Client{Timeout: c.Timeout, Transport: transport, CheckRedirect: keepScheme}
	switch {
	case c.Classic:
		client.Transport = classicTransport{transport.DialContext, dialer.Timeout, c.TLS, c.credentials()}
	case c.Token != "":
		r.Header.Set("Authorization", "Bearer "+c.Token)
	case c.AccessKey != "" && exposed:
		secrecy.Sign(r, body, c.AccessKey, c.SecretKey)
	case c.AccessKey != "":
		r.SetBasicAuth(c.AccessKey, c.SecretKey)
	}
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode >= http.StatusMultipleChoices {
		p := new(problem.Problem)
		if decode(answer, p) != nil || p.Code == "" {
			return fmt.Errorf("%s answers %s: it is no MetaQ server with an HTTP API", r.URL.Host, answer.Status)
		}
		if p.Code == problem.Starting {
			p.Cause = r.URL.Host + ": " + p.Cause
		}
		return p
	}
	if out == nil || answer.StatusCode == http.StatusNoContent {
		return nil
	}
	if read, ok := out.(Reading); ok {
		return read(answer.Body)
	}
	return decode(answer, out)
}

// keepScheme follows no redirect from TLS to plain text, to which Go would pass the credential on.
func keepScheme(r *http.Request, via []*http.Request) error {
	const maxRedirects = 10
	if len(via) >= maxRedirects || via[0].URL.Scheme == "https" && r.URL.Scheme != "https" {
		return http.ErrUseLastResponse
	}
	return nil
}

// Limits of an answer in JSON. A page has about 16 MiB of messages from each shard, and escapes can make that six times as much.
const (
	maxAnswerBytes = 512 << 20
	maxAnswerItems = 1 << 20
)

func decode(answer *http.Response, into any) error {
	var text []byte
	err := bounded.Check(answer.ContentLength, maxAnswerBytes, "bytes")
	if err == nil {
		text, err = bounded.ReadAll(answer.Body, maxAnswerBytes)
	}
	if err == nil {
		err = bounded.UnmarshalJSON(text, into, maxAnswerItems)
	}
	if err != nil {
		return fmt.Errorf("read the server's answer: %w", err)
	}
	return nil
}

// Doer makes requests as a [Client] does.
type Doer interface {
	Do(ctx context.Context, method, path string, in, out any) error
}

// All follows the cursors of a list until it has limit items (0: all). It fails if a shard does not answer.
func All[T any](ctx context.Context, c Doer, path string, limit int) ([]T, error) {
	items, separator := []T{}, "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	for next := path; ; {
		var page struct {
			Items   []T
			Next    string
			Missing []string
		}
		if err := c.Do(ctx, http.MethodGet, next, nil, &page); err != nil {
			return nil, err
		}
		switch items = append(items, page.Items...); {
		case len(page.Missing) > 0:
			return nil, fmt.Errorf("no answer from shard %s: see `metaq cluster status`", strings.Join(page.Missing, ", "))
		case limit > 0 && len(items) >= limit:
			return items[:limit], nil
		case page.Next == "":
			return items, nil
		}
		next = path + separator + "cursor=" + url.QueryEscape(page.Next)
	}
}
