package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// routes is the registry to which routes are added.
type routes struct {
	huma.API
	a *API
}

// none is the input of a route without parameters, or the result of one that answers 204.
type none struct{}

// exchange is the state of a request that is being served. It is stored in the request's context.
type exchange struct {
	w      http.ResponseWriter
	r      *http.Request
	caller *broker.Caller
	body   []byte
	rule   routeRule
}

type exchangeKey struct{}

func exchangeOf(ctx context.Context) *exchange { return ctx.Value(exchangeKey{}).(*exchange) }

// route adds an operation like "GET /topics/{topic}". The tags of In say where its fields come from, and its field Body is the request's JSON.
func route[In, Out any](r routes, pattern, id, summary string, serve func(context.Context, *broker.Caller, *In) (Out, error), change ...func(*huma.Operation)) {
	if reflect.TypeFor[Out]() == reflect.TypeFor[none]() {
		panic(id + " has no result: add it with routeNoContent")
	}
	huma.Register(r.API, operation(pattern, id, summary, change...), func(ctx context.Context, in *In) (*struct{ Body Out }, error) {
		out, err := serve(ctx, exchangeOf(ctx).caller, in)
		return &struct{ Body Out }{out}, r.a.explain(ctx, err)
	})
}

// routeNoContent is route for an operation that answers 204. It is a function of its own because each use of huma.Register in a generic function
// adds 17 KB of code for each route, whether that route needs it or not.
func routeNoContent[In any](r routes, pattern, id, summary string, serve func(context.Context, *broker.Caller, *In) (none, error), change ...func(*huma.Operation)) {
	huma.Register(r.API, operation(pattern, id, summary, change...), func(ctx context.Context, in *In) (*none, error) {
		_, err := serve(ctx, exchangeOf(ctx).caller, in)
		return nil, r.a.explain(ctx, err)
	})
}

func operation(pattern, id, summary string, change ...func(*huma.Operation)) huma.Operation {
	method, path, _ := strings.Cut(pattern, " ")
	op := huma.Operation{
		Method: method, Path: path, OperationID: id, Summary: summary, Tags: strings.Split(path, "/")[1:2],
		MaxBodyBytes: -1, BodyReadTimeout: -1, // the adapter has read it
	}
	for _, f := range change {
		f(&op)
	}
	return op
}

// explain turns an error, if there is one, into a problem.
func (a *API) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	x := exchangeOf(ctx)
	p := problem.Of(a.opts.Manage.Suggest(x.caller, err))
	p.SetHeaders(x.w.Header())
	if p.Status == http.StatusInternalServerError {
		a.opts.Log.Error("a request of the HTTP API has failed", "route", x.r.Pattern, "error", err)
	}
	return p
}

// adapter puts huma's operations on a mux, behind authentication and the limits of bodies.
type adapter struct {
	*http.ServeMux
	a       *API
	schemas huma.Registry
}

// Handle implements [huma.Adapter].
func (d adapter) Handle(op *huma.Operation, serve func(huma.Context)) {
	rule := routeRules[op.Method+" "+op.Path] // without a row the action is zero, which is refused
	d.HandleFunc(op.Method+" "+Prefix+op.Path, func(w http.ResponseWriter, r *http.Request) {
		c, err := d.a.admitCaller(r, op)
		if err == nil {
			d.a.storeNames(r, rule)
			err = cmp.Or(d.a.admitRoute(c, rule, r), checkText(r.URL))
		}
		if err != nil {
			problem.Write(w, err)
			return
		}
		budgeted := w.(*budgetedWriter) //nolint:forcetypeassert // the mux gets no other writer
		body, err := d.a.readBody(budgeted, r, op, c)
		if err == nil {
			body, err = normalizeJSON(body, op, d.schemas)
		}
		if err == nil && !rule.repeatable && !rule.anyNode && rule.action.Administrative() {
			err = d.a.opts.Manage.CatchUp(r.Context(), c)
		}
		if err != nil {
			problem.Write(w, err)
			return
		}
		x := &exchange{w, r, c, body, rule}
		r = r.WithContext(context.WithValue(&budgeted.memory, exchangeKey{}, x))
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("Content-Type") // it is JSON, whatever curl -d says
		d.a.serveOnce(w, r, x, func(w http.ResponseWriter, r *http.Request) {
			if err := d.a.checkState(w, r, c, rule); err != nil {
				problem.Write(w, err)
				return
			}
			serve(humago.NewContext(op, r, w))
		})
	})
}

// checkText refuses a URL in which parsing would silently drop or change parts.
func checkText(u *url.URL) error {
	query, err := url.QueryUnescape(u.RawQuery)
	if err != nil || strings.Contains(u.RawQuery, ";") || !utf8.ValidString(query) || !utf8.ValidString(u.Path) {
		return problem.New(http.StatusBadRequest, "malformed-request", "the URL is not percent-encoded UTF-8", "write % as %25, and ; as %3B")
	}
	return nil
}
