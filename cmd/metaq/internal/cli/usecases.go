package cli

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/secrecy"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

const (
	failoverTimeouts = 4 // how long a request follows a change of leaders, in multiples of --timeout
	failoverPause    = 100 * time.Millisecond
)

// Admin contains the flags of a command that runs a use case on a MetaQ server, and falls back to client/admin for other servers.
type Admin struct{ *Remote }

// AdminFlags adds the flags of [Admin] to a command.
func AdminFlags(cmd *cobra.Command) *Admin { return &Admin{RemoteFlags(cmd)} }

// RunOn is [Remote.Run] for a command about one broker, or about all if the name is empty. api is the result of [Admin.UseCases].
func (a *Admin) RunOn(cmd *cobra.Command, broker string, fn func(ctx context.Context, c *admin.Client, api *UseCases) error) error {
	return a.Run(cmd, func(ctx context.Context, c *admin.Client) error {
		api, err := a.UseCases(ctx, c, broker)
		if err != nil {
			return err
		}
		err = fn(ctx, c, api)
		if api != nil && api.Shards == nil && api.requests == 1 && Forbidden(err) { // RocketMQ's requests need other rules, which the key may have
			if second := fn(ctx, c, nil); !Forbidden(second) {
				return second
			}
		}
		return err
	})
}

// UseCases is a client for the administrative operations (use cases) of one MetaQ server or cluster. Do and Once are safe for concurrent use.
type UseCases struct {
	apiclient.Client
	Shards  []string       // all of the server, the control shard first; nil for a caller without a right on the cluster
	brokers []admin.Broker // that the command is about
	names   *admin.Client  // knows the current leaders; nil unless the brokers are replicated

	mu       sync.Mutex // guards Address and requests
	requests int        // calls of Do and Once
}

// UseCases finds the server whose shards are the brokers that a command is about. It returns nil if there is none: with Apache RocketMQ,
// older releases, and independent brokers behind one name server.
func (a *Admin) UseCases(ctx context.Context, c *admin.Client, broker string) (*UseCases, error) {
	all, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	brokers := slices.DeleteFunc(slices.Clone(all), func(b admin.Broker) bool { return broker != "" && b.Name != broker })
	if len(brokers) == 0 {
		return nil, fmt.Errorf("broker %s %w", broker, admin.ErrNotThere)
	}
	u := &UseCases{Client: a.client(brokers[0].Addr, true), brokers: brokers}
	replicated, _ := c.Shards(ctx) // without an answer, the brokers count as independent, and requests are not repeated
	if slices.Contains(replicated, brokers[0]) {
		u.names = c
	}
	var shards struct{ Items []string }
	err = u.Do(ctx, http.MethodGet, "/shards/names", nil, &shards)
	u.requests = 0
	switch {
	case Forbidden(err) && (len(brokers) == 1 || len(replicated) == len(all)): // use cases of topics and groups need no right on the cluster
		return u, nil
	case err != nil:
		return nil, u.unlessAbsent(err)
	}
	if slices.ContainsFunc(brokers, func(b admin.Broker) bool { return !slices.Contains(shards.Items, b.Name) }) {
		return nil, nil
	}
	u.Shards = shards.Items
	u.choose(all)
	return u, nil
}

// choose sets the address to that of the control shard, which serves the requests. Other shards pass a request on, and may repeat it.
func (u *UseCases) choose(brokers []admin.Broker) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.Shards) == 0 { // any shard can name them, but one may be without a leader
		u.Address = brokers[rand.N(len(brokers))].Addr
	} else if i := slices.IndexFunc(brokers, func(b admin.Broker) bool { return b.Name == u.Shards[0] }); i >= 0 {
		u.Address = brokers[i].Addr
	}
}

// current returns a client for the chosen address, and adds to the count of requests.
func (u *UseCases) current(requests int) *apiclient.Client {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.requests += requests
	return new(u.Client)
}

// unlessAbsent returns the error of the first request, or nil if the error only shows that the server has no use cases for commands.
func (u *UseCases) unlessAbsent(err error) error {
	p, answered := errors.AsType[*problem.Problem](err)
	switch {
	case classicCode(err) == protocol.RespRequestCodeNotSupported, answered && p.Status == http.StatusNotFound:
		return nil
	case Forbidden(err): // the caller may still have a right to RocketMQ's requests
		return nil
	case answered, u.names != nil, errors.Is(err, secrecy.ErrPlainText):
		return err
	}
	return nil // the broker is down or no MetaQ server; client/admin reports that if the command needs it
}

// Do is [apiclient.Client.Do] with retries during leader changes. The request must be idempotent.
func (u *UseCases) Do(ctx context.Context, method, path string, in, out any) error {
	var first error
	for client, deadline := u.current(1), time.Now().Add(failoverTimeouts*u.Timeout); ; client = u.current(0) {
		err := client.Do(ctx, method, path, in, out)
		switch code := ProblemCode(err); {
		case err == nil, first != nil && method == http.MethodDelete && (code == "topic-not-found" || code == "group-not-found" || code == "no-offset"):
			return nil
		case !transient(err) && first != nil && method != http.MethodGet:
			return fmt.Errorf("%w\nan earlier attempt may have taken effect: %w", err, first)
		case !transient(err), u.names == nil, time.Now().After(deadline), !period.Sleep(ctx, failoverPause):
			return err
		case first == nil && !notExecuted(err):
			first = err
		}
		if shards, _ := u.names.Shards(ctx); len(shards) > 0 { // without an answer, the address stays
			u.choose(shards)
		}
	}
}

// Once makes a request without a body or a result, and does not repeat it.
func (u *UseCases) Once(ctx context.Context, method, path string) error {
	return u.current(1).Do(ctx, method, path, nil, nil)
}

// transient reports whether an error can end with the election of a leader.
func transient(err error) bool {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p.Status == http.StatusServiceUnavailable
	}
	if e, ok := errors.AsType[*apiclient.ClassicError](err); ok {
		return e.Code != protocol.RespRequestCodeNotSupported && e.Code != protocol.RespNoPermission // older nodes give no detail
	}
	return !errors.Is(err, secrecy.ErrPlainText)
}

// notExecuted reports whether a transient error proves that the request has changed nothing.
func notExecuted(err error) bool {
	refused, classic := errors.AsType[*apiclient.ClassicError](err)
	return classic && refused.Detail == protocol.DetailNoLeader || apiclient.NotServed(err) || ProblemCode(err) == "not-leading"
}

// Shard names the one broker that the command is about.
func (u *UseCases) Shard(of string) (string, error) {
	if len(u.brokers) > 1 {
		return "", fmt.Errorf("there are %d brokers: name the one that has the %s", len(u.brokers), of)
	}
	return u.brokers[0].Name, nil
}

// ProblemCode returns the stable code of an API error, or "" for other errors.
func ProblemCode(err error) string {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p.Code
	}
	return ""
}

func classicCode(err error) int32 {
	if e, ok := errors.AsType[*apiclient.ClassicError](err); ok {
		return e.Code
	}
	return protocol.RespSuccess
}

// Path joins the escaped elements of a route's path.
func Path(elements ...any) string {
	var path strings.Builder
	for _, e := range elements {
		path.WriteString("/" + strings.ReplaceAll(url.PathEscape(fmt.Sprint(e)), ".", "%2E")) // ".." would lead to another route
	}
	return path.String()
}
