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
)

// get asks a broker for a list that the classic protocol has no word for: by HTTP, which is served on the same port. what
// is the name of its path.
func (c *Client) get(ctx context.Context, b Broker, what string, query url.Values, into any) (err error) {
	_ = c.follow(ctx, b.Addr, func(addr string) error {
		b.Addr = addr
		err = c.getOnce(ctx, b, what, query, into)
		if _, unanswered := errors.AsType[net.Error](err); unanswered {
			return err
		}
		return nil
	})
	return err
}

func (c *Client) getOnce(ctx context.Context, b Broker, what string, query url.Values, into any) error {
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
	client := http.Client{Transport: &http.Transport{TLSClientConfig: c.o.TLS, DialContext: c.o.Dial}} // no proxy: the address is that of a broker
	answer, err := c.doAuthorized(&client, r)
	if err != nil {
		return fmt.Errorf("ask %s for %s, which only servers of ours list: %w", b.Addr, what, err)
	}
	defer answer.Body.Close()
	body, err := bounded.ReadAll(answer.Body, maxFrame)
	if err != nil {
		return fmt.Errorf("read %s of %s: %w", what, b.Addr, err)
	}
	if answer.StatusCode != http.StatusOK {
		var problem struct{ Message string }
		_ = json.Unmarshal(body, &problem) // what is no JSON says nothing
		return fmt.Errorf("%s does not list %s: %s", b.Addr, what, cmp.Or(problem.Message, answer.Status))
	}
	if err := bounded.UnmarshalJSON(body, into, maxListed); err != nil {
		return fmt.Errorf("read %s of %s: %w", what, b.Addr, err)
	}
	return nil
}

// doAuthorized makes a request with the client's credential. HTTP carries a secret key as it is, so that is sent only to a server which has
// answered as one of ours, and needs it.
func (c *Client) doAuthorized(client *http.Client, r *http.Request) (*http.Response, error) {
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
	r.SetBasicAuth(key.AccessKey, key.SecretKey)
	return client.Do(r)
}

// maxListed bounds the items of a list that a server answers with.
const maxListed = 1 << 20
