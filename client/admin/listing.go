package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// httpGet fetches the URL path what from a broker's port over HTTP, and decodes the JSON response. It is used for the lists of delayed
// messages and transactions, which RocketMQ's TCP protocol cannot request.
func (c *Client) httpGet(ctx context.Context, b Broker, what string, query url.Values, into any) (err error) {
	_ = c.withFailover(ctx, b.Addr, func(addr string) error {
		b.Addr = addr
		err = c.httpGetOnce(ctx, b, what, query, into)
		if _, unanswered := errors.AsType[net.Error](err); unanswered {
			return err
		}
		return nil
	})
	return err
}

func (c *Client) httpGetOnce(ctx context.Context, b Broker, what string, query url.Values, into any) error {
	ctx, cancel := context.WithTimeout(ctx, c.o.Timeout)
	defer cancel()
	scheme := "http://"
	if c.o.TLS != nil {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+b.Addr+"/"+what+"?"+query.Encode(), nil)
	if err != nil {
		return fmt.Errorf("ask %s for %s: %w", b.Addr, what, err)
	}
	r.Close = true
	// The transport uses no proxy, because brokers are reached directly.
	client := http.Client{Transport: &http.Transport{TLSClientConfig: c.o.TLS, DialContext: c.o.Dial}}
	answer, err := c.doHTTPWithCredentials(&client, r)
	if err != nil {
		return fmt.Errorf("ask %s for %s, which only servers of ours list: %w", b.Addr, what, err)
	}
	defer answer.Body.Close()
	body, err := bounded.ReadAll(answer.Body, maxResponseBytes)
	if err != nil {
		return fmt.Errorf("read %s of %s: %w", what, b.Addr, err)
	}
	if answer.StatusCode != http.StatusOK {
		var problem struct{ Message string }
		_ = json.Unmarshal(body, &problem) // if the body is not JSON, the HTTP status is reported
		return fmt.Errorf("%s does not list %s: %s", b.Addr, what, cmp.Or(problem.Message, answer.Status))
	}
	if err := bounded.UnmarshalJSON(body, into, maxListItems); err != nil {
		return fmt.Errorf("read %s of %s: %w", what, b.Addr, err)
	}
	return nil
}

// doHTTPWithCredentials sends an HTTP request with the client's token or access key. HTTP applies the rules of a key in every mode, so
// the key is added only if the server responds with 401 or 403, or if Options.EnforceKey is set.
func (c *Client) doHTTPWithCredentials(client *http.Client, r *http.Request) (*http.Response, error) {
	if c.o.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.o.Token)
	}
	answer, err := client.Do(r)
	key := c.credentials()
	if err != nil || key.AccessKey == "" || !c.o.EnforceKey && answer.StatusCode != http.StatusUnauthorized && answer.StatusCode != http.StatusForbidden {
		return answer, err
	}
	answer.Body.Close()
	r = r.Clone(r.Context())
	if c.o.exposesSecrets() {
		secrecy.Sign(r, nil, key.AccessKey, key.SecretKey)
	} else {
		r.SetBasicAuth(key.AccessKey, key.SecretKey)
	}
	return client.Do(r)
}

// maxListItems is the largest number of list items that the client decodes from an HTTP response.
const maxListItems = 1 << 20
