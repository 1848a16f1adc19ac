package definitionscmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

// application is an approved request, without the queues and the retention, which the topic's definition has.
type application struct {
	Kind         approval.Kind `json:"kind"`
	Name         string        `json:"name"`
	Owner        string        `json:"owner"`
	Purpose      string        `json:"purpose"`
	Rate         int64         `json:"rate"`
	MessageBytes int64         `json:"message_bytes,omitempty"`
	Members      int64         `json:"members,omitempty"`
	Broadcast    bool          `json:"broadcast,omitempty"`
}

func applicationOf(r *approval.Request) application {
	a := application{r.Kind, r.Name, r.Owner, r.Purpose, r.Rate, omit(approval.DefaultMessageBytes, r.MessageBytes), r.Members, r.Broadcast}
	if !a.Broadcast { // which needs the number
		a.Members = omit(1, a.Members)
	}
	return a
}

func (a application) request() approval.Request {
	return approval.Request{Kind: a.Kind, Name: a.Name, Owner: a.Owner, Purpose: a.Purpose, Rate: a.Rate, MessageBytes: a.MessageBytes, Members: a.Members, Broadcast: a.Broadcast}
}

func title(kind approval.Kind, name string) string { return string(kind) + " " + name }

// resources has the titles of topics and groups.
type resources map[string]bool

func resourcesOf(sets ...definitions.Set) resources {
	all := resources{}
	for _, set := range sets {
		for _, t := range set.Topics {
			all[title(approval.Topic, t.Name)] = true
		}
		for _, g := range set.Groups {
			all[title(approval.Group, g.Name)] = true
		}
	}
	return all
}

// lacks returns the title of the topic or group that a request needs, if that is missing.
func (all resources) lacks(r *approval.Request) string {
	needed := title(r.Kind, r.Name)
	if r.Kind == approval.Subscription {
		topic, _ := approval.SplitSubscription(r.Name)
		needed = title(approval.Topic, topic)
	}
	if r.Kind == approval.Producer || all[needed] {
		return ""
	}
	return needed
}

// exportApplications lists what is approved, and apart from that the titles of the applications whose rights are withheld.
func (s *state) exportApplications() (list []application, withheld []string) {
	existing := resourcesOf(s.defined.Set)
	for i := range s.applications {
		a := &s.applications[i]
		switch r := a.InForce(); {
		case r == nil || existing.lacks(r) != "":
		case a.Rights == approval.Withheld:
			withheld = append(withheld, title(a.Kind, a.Name))
		default:
			list = append(list, applicationOf(r))
		}
	}
	return list, withheld
}

func (p *plan) planApplications(f *file, environment *approval.Environment) {
	existing, stored := resourcesOf(p.defined.Set, f.Set), map[string]*approval.Application{}
	for i, a := range p.applications {
		stored[title(a.Kind, a.Name)] = &p.applications[i]
	}
	for _, a := range f.Applications {
		r := a.request()
		err := r.Check()
		name := title(r.Kind, r.Name)
		old := stored[name]
		exists := old != nil && old.InForce() != nil
		var differences []string
		if exists {
			differences = definitions.Differences(applicationOf(old.InForce()), applicationOf(&r))
			if old.Rights == approval.Withheld {
				differences = append(differences, "rights: withheld → granted")
			}
		}
		if err == nil && (!exists || len(differences) > 0) { // what is approved already stays so under newer rules
			err = p.checkApplication(&r, existing, environment)
		}
		if p.Accept("application", name, err) {
			p.Change("application", name, exists, differences, func(ctx context.Context) error { return p.approve(ctx, r) })
		}
	}
}

func (p *plan) checkApplication(r *approval.Request, existing resources, environment *approval.Environment) error {
	owner, known := p.users[r.Owner]
	if missing := existing.lacks(r); missing != "" {
		return fmt.Errorf("there is no %s: define it in the file", missing)
	}
	if owner.IsService() {
		return errors.New("its owner is a service: name the person who owns that")
	}
	return environment.Refusal(*r, known && !owner.Disabled || len(p.users) == 0)
}

// approve adopts, which leaves the configuration as its definition has made it, and decides what the rules leave to a reviewer.
func (p *plan) approve(ctx context.Context, r approval.Request) error {
	var a approval.Application
	if err := p.api.Do(ctx, http.MethodPost, "/applications/adopt", r, &a); err != nil || !a.AwaitsReview() {
		return err
	}
	path := fmt.Sprintf("/applications/%s/%s/approve", r.Kind, url.PathEscape(r.Name))
	return p.api.Do(ctx, http.MethodPost, path, approval.Verdict{Comment: "imported from definitions", Version: a.Version}, nil)
}
