package definitionscmd

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/metaqio/metaq/internal/protocols/amqp/rabbitfile"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// state is the current definitions of a server.
type state struct {
	defined      queues.Definitions
	users        map[string]access.User
	rules        map[string][]access.Rule // by user
	applications []approval.Application
	alarmRules   []alarm.Rule
}

func readState(ctx context.Context, api apiclient.Doer) (*state, error) {
	s := &state{users: map[string]access.User{}, rules: map[string][]access.Rule{}}
	if err := api.Do(ctx, http.MethodGet, "/definitions", nil, &s.defined); err != nil {
		return nil, err
	}
	users, err := apiclient.All[access.User](ctx, api, "/users?limit=1000", 0)
	if err != nil {
		return nil, err
	}
	for _, u := range users {
		s.users[u.Name] = u
	}
	rules, err := apiclient.All[access.UserRules](ctx, api, "/rules", 0)
	if err != nil {
		return nil, err
	}
	for _, r := range rules {
		s.rules[r.User] = r.Rules
	}
	if s.applications, err = apiclient.All[approval.Application](ctx, api, "/applications?limit=1000", 0); err != nil {
		return nil, err
	}
	s.alarmRules, err = apiclient.All[alarm.Rule](ctx, api, "/alarm-rules", 0)
	return s, err
}

// plan is how a server differs from a file, and the requests that remove the differences.
type plan struct {
	definitions.Plan
	*state
	api apiclient.Doer
}

// check asks the server which changes a request would make.
func (p *plan) check(ctx context.Context, path string, body any) error {
	var checked manage.Page[definitions.Change]
	err := p.api.Do(ctx, http.MethodPost, path, apiclient.Query{Body: body}, &checked)
	p.Changes = checked.Items
	return err
}

// planRabbitMQ leaves the whole file to the server.
func planRabbitMQ(ctx context.Context, api apiclient.Doer, f *rabbitfile.File, host string) (*plan, error) {
	p, path := &plan{api: api}, "/definitions/rabbitmq?vhost="+url.QueryEscape(host)
	err := p.check(ctx, path+"&dry_run=true", f)
	if len(p.Changes) > p.Count(definitions.Skip) {
		p.Then("RabbitMQ's definitions", p.post(path, f))
	}
	return p, err
}

// makePlan computes a plan without changing the server. Each step comes after the steps that it depends on.
func makePlan(ctx context.Context, api apiclient.Doer, f *file, discard bool) (_ *plan, err error) {
	f.Set = f.Stored()
	p := &plan{api: api}
	if err := p.check(ctx, "/definitions", queues.DefineRequest{Definitions: f.Definitions, Discard: discard, DryRun: true}); err != nil {
		return nil, err
	}
	var environment approval.Environment
	if err := api.Do(ctx, http.MethodGet, "/environment", nil, &environment); err != nil {
		return nil, err
	}
	if p.state, err = readState(ctx, api); err != nil {
		return nil, err
	}
	isBase := func(c definitions.Change) bool { return c.Kind == "topic" || c.Kind == "group" }
	changesRouting := slices.ContainsFunc(p.Changes, func(c definitions.Change) bool { return !isBase(c) })
	if slices.ContainsFunc(p.Changes, isBase) {
		p.Then("topics and groups", p.post("/definitions", definitions.Request{Set: f.Set, Discard: discard}))
	}
	for _, a := range f.Access {
		p.planAccount(a)
	}
	p.planApplications(f, &environment)
	if changesRouting { // after the applications, because a binding needs approved topics
		p.Then("queues, exchanges and bindings", p.post("/definitions", queues.DefineRequest{Definitions: f.Definitions}))
	}
	for _, r := range f.AlarmRules {
		p.planAlarmRule(r)
	}
	return p, nil
}

func (p *plan) post(path string, body any) func(context.Context) error {
	return func(ctx context.Context) error { return p.api.Do(ctx, http.MethodPost, path, body, nil) }
}
