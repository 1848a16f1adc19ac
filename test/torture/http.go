package torture

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// The HTTP API. Each request goes to a random node.

func (a *actor) api() *apiclient.Client {
	return &apiclient.Client{Address: a.anyNode(), AccessKey: a.user, SecretKey: a.secret, Dial: a.dial, AllowPlainSecrets: true} // the previous release takes no signature
}

func (a *actor) administratorAPI() *apiclient.Client {
	api := a.api()
	api.AccessKey, api.SecretKey = administrator, userSecret
	return api
}

// administer makes a request as the administrator.
func (a *actor) administer(method, path string, in, out any) error {
	ctx, cancel := a.call()
	defer cancel()
	return a.administratorAPI().Do(ctx, method, path, in, out)
}

// anyNodeAPI makes each request of a tool at another node, as the administrator.
type anyNodeAPI struct{ *actor }

func (a anyNodeAPI) Do(ctx context.Context, method, route string, in, out any) error {
	api := a.administratorAPI()
	api.Timeout = commandTime
	return api.Do(ctx, method, route, in, out)
}

func hasStatus(err error, status int) bool {
	p, ok := errors.AsType[*problem.Problem](err)
	return ok && p.Status == status
}

func ignoreStatus(err error, status int) error {
	if hasStatus(err, status) {
		return nil
	}
	return err
}

func httpResult(err error) result {
	p, answered := errors.AsType[*problem.Problem](err)
	switch {
	case err == nil:
		return result{outcome: succeeded}
	case apiclient.NotServed(err), answered && p.Status < http.StatusInternalServerError:
		return result{outcome: refused, err: err}
	}
	return result{outcome: unknown, err: err}
}

func (m *message) forHTTP() messaging.Outgoing {
	return messaging.Outgoing{
		BodyBase64: m.body(), ID: m.id(), Tag: m.tag, OrderKey: m.key, DelayMillis: m.delay.Milliseconds(), Properties: m.properties(),
	}
}

func httpSendResult(m *message, s messaging.Sent, err error) result {
	r := httpResult(err)
	r.spooled, r.handle = s.Spooled, s.Handle
	if err == nil && !s.Spooled && m.delay == 0 {
		r.place = place{s.Shard, int(s.Queue), s.Offset}
	}
	return r
}

func (a *actor) sendHTTP(ctx context.Context, m *message) result {
	if m.padded { // the property does not fit into a URL
		return a.postBatch(ctx, []*message{m})[0]
	}
	query := url.Values{"id": {m.id()}, "tag": {m.tag}}
	if m.key != "" {
		query.Set("order_key", m.key)
	}
	if m.delay > 0 {
		query.Set("delay", fmt.Sprint(m.delay.Milliseconds(), "ms"))
	}
	var s messaging.Sent
	err := a.api().Do(ctx, http.MethodPost, a.topic.path()+"/messages?"+query.Encode(), apiclient.Bytes(m.body()), &s)
	return httpSendResult(m, s, err)
}

func (a *actor) httpReceiver(filter string) receiver {
	post := func(ctx context.Context, route, query string, in, out any) error {
		return a.api().Do(ctx, http.MethodPost, a.topic.path()+"/"+route+"?group="+a.group.name+query, in, out)
	}
	query := fmt.Sprintf("&max=%d&wait=%s&invisible=%s&ordered=%t&tag=%s", popBatch, pollTime, leaseTime, a.group.ordered, url.QueryEscape(filter))
	return func(ctx context.Context) (list []leased, _ error) {
		ctx, cancel := context.WithTimeout(ctx, pollTime+callTime)
		defer cancel()
		var page manage.Page[messaging.Delivery]
		requested := a.now()
		err := post(ctx, "receive", query, nil, &page)
		for _, d := range page.Items {
			receipts := []string{d.Receipt}
			list = append(list, leased{
				arrival: arrival{
					body: []byte(d.Body), padding: d.Properties[paddingProperty],
					attempt: int(d.Attempts) + 1, requested: requested, lease: leaseTime,
				},
				ack: func(ctx context.Context) error {
					return post(ctx, "ack", "", map[string]any{"receipts": receipts}, nil)
				},
				release: func(ctx context.Context) error {
					return post(ctx, "extend", fmt.Sprint("&invisible=", releaseTime), map[string]any{"receipt": d.Receipt}, nil)
				},
				ackAndSend: func(ctx context.Context, output *message) result {
					outputs := []messaging.Addressed{{Topic: a.topic.name, Outgoing: output.forHTTP()}}
					return httpResult(post(ctx, "ack-and-send", "", messaging.Atomic{Receipts: receipts, Messages: outputs}, nil))
				},
			})
		}
		return list, err
	}
}
