package definitionscmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// state is the current definitions of a server.
type state struct {
	set          definitions.Set
	users        map[string]access.User
	rules        map[string][]access.Rule // by user
	applications []approval.Application
	alarmRules   []alarm.Rule
	exchanges    []graph.Exchange
	bindings     []binding
}

func readState(ctx context.Context, api apiclient.Doer) (*state, error) {
	s := &state{users: map[string]access.User{}, rules: map[string][]access.Rule{}}
	if err := api.Do(ctx, http.MethodGet, "/definitions", nil, &s.set); err != nil {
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
	if s.alarmRules, err = apiclient.All[alarm.Rule](ctx, api, "/alarm-rules", 0); err != nil {
		return nil, err
	}
	return s, s.readRouting(ctx, api)
}

// plan is how a server differs from a file, and the requests that remove the differences.
type plan struct {
	*state
	api     apiclient.Doer
	named   map[[2]string]bool // the kinds and names of the entries so far
	changes []definitions.Change
	steps   []step
}

type step struct {
	what string
	do   func(context.Context) error
}

// makePlan computes a plan without changing the server. Each step comes after the steps that it depends on.
func makePlan(ctx context.Context, api apiclient.Doer, f *file) (*plan, error) {
	f.Set = f.Stored()
	var checked manage.Page[definitions.Change]
	if err := api.Do(ctx, http.MethodPost, "/definitions", apiclient.Query{Body: definitions.Request{Set: f.Set, DryRun: true}}, &checked); err != nil {
		return nil, err
	}
	var environment approval.Environment
	if err := api.Do(ctx, http.MethodGet, "/environment", nil, &environment); err != nil {
		return nil, err
	}
	s, err := readState(ctx, api)
	if err != nil {
		return nil, err
	}
	p := &plan{state: s, api: api, named: map[[2]string]bool{}, changes: checked.Items}
	if len(p.changes) > 0 {
		p.steps = append(p.steps, step{"topics and groups", p.post("/definitions", definitions.Request{Set: f.Set})})
	}
	for _, a := range f.Access {
		p.planAccount(a)
	}
	p.planApplications(f, &environment)
	p.planRouting(f)
	for _, r := range f.AlarmRules {
		p.planAlarmRule(r)
	}
	return p, nil
}

func (p *plan) post(path string, body any) func(context.Context) error {
	return func(ctx context.Context) error { return p.api.Do(ctx, http.MethodPost, path, body, nil) }
}

// accept lists an entry as refused if it has an error or was there before, and otherwise returns true.
func (p *plan) accept(kind, name string, err error) bool {
	key := [2]string{kind, name}
	if err == nil && p.named[key] {
		err = errors.New("it is defined twice")
	}
	p.named[key] = true
	if err != nil {
		p.changes = append(p.changes, definitions.Change{Action: definitions.Refuse, Kind: kind, Name: name, Details: []string{err.Error()}})
	}
	return err == nil
}

// change lists an entry that is new or has differences, with the requests that store it.
func (p *plan) change(kind, name string, exists bool, differences []string, requests ...func(context.Context) error) {
	c := definitions.Change{Action: definitions.Update, Kind: kind, Name: name, Details: differences}
	if !exists {
		c.Action, c.Details = definitions.Create, nil
	} else if len(differences) == 0 {
		return
	}
	p.changes = append(p.changes, c)
	for _, do := range requests {
		p.steps = append(p.steps, step{kind + " " + name, do})
	}
}

func (p *plan) count(action string) (n int) {
	for _, c := range p.changes {
		if c.Action == action {
			n++
		}
	}
	return n
}

func (p *plan) carryOut(ctx context.Context) error {
	for _, s := range p.steps {
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return nil
}
