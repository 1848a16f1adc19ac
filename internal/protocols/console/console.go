package console

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/checklist"
	"github.com/metaqio/metaq/internal/usecases/confirm"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/signon"
	"github.com/metaqio/metaq/internal/usecases/spooling"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

const (
	root     = "/console/"
	maxForm  = 1 << 20          // bytes of a submitted form
	pageTime = 20 * time.Second // for the use cases of one page; less than the HTTP server allows for an answer
)

// Options are what the console shows. All are required, except those of single sign-on.
type Options struct {
	// Identify returns the caller of a request.
	Identify    func(*http.Request) (*broker.Caller, error)
	Manage      *manage.Service
	Archival    *archival.Service
	Deferred    *deferred.Service
	Imports     *imports.Service
	Topology    *topology.Service
	Browse      *browse.Service
	DeadLetters *deadletters.Service
	Messaging   *messaging.Service
	Routing     *routing.Service
	Queues      *queues.Service
	Access      *access.Service
	Approval    *approval.Service
	Alarms      *alarm.Service
	Limits      *limiting.Service
	Spool       *spooling.Service // may be nil
	Backups     *backup.Service   // may be nil
	Checklist   *checklist.Service
	Samples     *sample.Feed
	History     *history.History
	Settings    func() []Setting
	Cluster     string
	Version     string
	Now         func() time.Time // the broker's clock
	Log         *slog.Logger

	SignOn      *signon.Provider
	ExternalURL string // without a trailing slash

	once *confirm.Once
}

// Console is the handler for /console/. It has to be mounted behind a check for cross-origin requests.
type Console struct {
	opts Options
	mux  func() *http.ServeMux
}

// New creates a console.
func New(o Options) *Console {
	o.once = new(confirm.Once)
	c := &Console{opts: o}
	c.mux = sync.OnceValue(c.opts.routes) // not at the server's start
	return c
}

func protect(h http.Header) {
	h.Set("Content-Security-Policy", ui.Policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// ServeHTTP serves a request at the leader of the control shard.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	protect(w.Header())
	c.mux().ServeHTTP(w, r)
}

// ServeError shows an error page for a request that could not be forwarded to the control shard's leader. It does not authenticate the
// caller.
func (c *Console) ServeError(w http.ResponseWriter, r *http.Request, err error) {
	if strings.HasPrefix(r.URL.Path, root+"assets/") || r.URL.Path == at("preferences") { // the page needs them, and they need no leader
		c.ServeHTTP(w, r)
		return
	}
	protect(w.Header())
	v := &view{Options: &c.opts, Kit: kit.New(r, c.opts.Now), w: w, r: r, caller: &broker.Caller{}}
	p := v.Page("The console cannot reach the leader")
	p.Lead = v.T("The leader of the control shard serves all pages. A shard has a leader while most of its nodes run and reach each other.")
	p.Actions = []ui.Link{v.Link("Try again", v.Here())}
	if r.Method == http.MethodGet {
		p.Refresh = tailRefresh
	}
	v.render(p.Add(v.fail(err), ui.Code("metaq cluster status")))
}

// view is the state of one request for a console page.
type view struct {
	*Options
	*kit.Kit
	w      http.ResponseWriter
	r      *http.Request
	ctx    context.Context
	caller *broker.Caller
	sample *sample.Sample
	status int
	// charted is set once the page has asked for a chart.
	charted bool
}

// page builds a page. It returns nil if it has already written the response.
type page func(*view) (*ui.Page, error)

// serve returns the HTTP handler of a page. The handler admits only callers that may perform the action needs.
func (o *Options) serve(needs admission.Action, build page) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		if r.Method == http.MethodPost { // see confirm.Once
			ctx = context.WithoutCancel(ctx)
		}
		ctx, cancel := context.WithTimeout(ctx, pageTime)
		defer cancel()
		v := &view{Options: o, Kit: kit.New(r, o.Now), w: w, r: r, ctx: ctx, caller: &broker.Caller{}, sample: o.Samples.Latest(), status: http.StatusOK}
		switch err := v.admit(needs); {
		case unauthenticated(err) && needs != admission.Public:
			v.show(v.redirect(kit.With(at("sign-in"), "next", r.URL.RequestURI())))
		case err != nil:
			v.show(nil, err)
		case r.PostForm.Has(ticketField) && needs != admission.Public:
			o.once.Serve(r.Context(), w, func(w http.ResponseWriter) {
				v.w = w
				v.show(build(v))
			}, httpapi.CallerKey(r, v.caller), r.URL.RequestURI(), r.PostForm.Encode())
		default:
			v.show(build(v))
		}
	}
}

// show renders the result of a [page].
func (v *view) show(p *ui.Page, err error) {
	if err != nil {
		p = v.Page("This page cannot be shown").Add(v.fail(err))
		p.Parent, p.Narrow = v.Link("Overview", root), true
	}
	if p != nil {
		v.render(p)
	}
}

func unauthenticated(err error) bool {
	return err != nil && problem.Of(err).Status == http.StatusUnauthorized
}

// admit identifies the caller, and then reads the form.
func (v *view) admit(needs admission.Action) error {
	caller, err := v.Identify(v.r)
	if unauthenticated(err) { // a session that has ended must not keep anybody from signing in
		stranger := v.r.Clone(v.ctx)
		stranger.Header.Del("Cookie")
		caller, err = v.Identify(stranger)
	}
	if err != nil {
		return err
	}
	v.caller = caller
	if err := v.Manage.Admit(caller, needs, admission.Cluster.Any()); err != nil {
		return err
	}
	limit := int64(maxForm)
	if needs == admission.Public {
		limit = httpapi.MaxAnonymousBody
	}
	v.r.Body = http.MaxBytesReader(v.w, v.r.Body, limit)
	err = v.r.ParseForm()
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return v.Invalid("The form is larger than %s. Use the command line or the HTTP API.", kit.Size(float64(limit)))
	}
	if err != nil {
		return v.Invalid("The request cannot be read: %v", err)
	}
	return nil
}

func (v *view) render(p *ui.Page) {
	var html bytes.Buffer
	p.Ranges = v.rangeLinks()
	if err := ui.Render(&html, v.frame(), p); err != nil {
		v.Log.Error("a page of the console cannot be rendered", "path", v.r.URL.Path, "error", err)
		problem.Write(v.w, err)
		return
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(v.status)
	v.w.Write(html.Bytes())
}

func (v *view) redirect(url string) (*ui.Page, error) {
	http.Redirect(v.w, v.r, url, http.StatusSeeOther)
	return nil, nil
}

func (v *view) notFound() (*ui.Page, error) {
	return nil, &refusal.Error{Reason: refusal.NotFound, Text: v.T("There is nothing at this address.")}
}
