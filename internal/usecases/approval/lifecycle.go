package approval

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// change calls f to change an application, which is empty if none exists, and stores the application with its permit, its grant and the
// audit event.
func (s *Service) change(ctx context.Context, c *broker.Caller, action string, kind Kind, name string, f func(*Application) error) (a Application, err error) {
	err = s.exclusively(func() error {
		old, _ := applications.Get(s.records, kind.key(name))
		before := withRights(old.Value)
		a = before
		if err := f(&a); err != nil {
			return err
		}
		a.Superseded = nil
		if action != "approve" && action != "reject" {
			a.recordSuperseded(&before)
		}
		return s.save(ctx, c, action, old, &a)
	})
	if err != nil {
		return Application{}, err
	}
	s.opts.Settle(ctx)
	return s.withStorage(a), nil
}

func (s *Service) save(ctx context.Context, c *broker.Caller, action string, old records.Row[Application], a *Application) error {
	a.Updated = s.records.Now()
	change := audit.Change{Action: action, Kind: "application", Name: old.Key, After: a}
	if old.Version != 0 {
		change.Before = old.Value
	}
	writes := []records.Change{applications.Put(old.Key, *a).If(old.Version), trials.Delete(old.Key)}
	writes = slices.Concat(writes, grantChanges(old.Value, *a), banChanges(&old.Value, a))
	if was, is := old.Value.InForce() != nil, a.InForce() != nil; was != is && a.Kind != Subscription {
		writes = append(writes, a.Kind.permits().Put(a.Name, is))
	}
	return s.b.Audit.Record(ctx, c, change, writes...)
}

// step is like change, but requires the owner or an operator, and an application in one of the given states.
func (s *Service) step(ctx context.Context, c *broker.Caller, action string, kind Kind, name string, from []State, f func(*Application) error) (Application, error) {
	if err := s.b.Admit(c, admission.Apply, admission.Application.Named(kind.key(name))); err != nil {
		return Application{}, err
	}
	return s.change(ctx, c, action, kind, name, func(a *Application) error {
		if a.State == "" {
			return notFound(kind, name)
		}
		if err := s.requireOwner(c, a); err != nil {
			return err
		}
		if !slices.Contains(from, a.State) {
			return wrongState(action, a)
		}
		return f(a)
	})
}

func wrongState(action string, a *Application) error {
	return refusal.New(refusal.Conflict, "cannot %s the application for %s %s: it is %s", action, a.Kind, a.Name, a.State)
}

// grant approves an application. The topic or group is created first, so nothing is approved if that fails.
func (s *Service) grant(ctx context.Context, c *broker.Caller, a *Application, rights Rights) error {
	if !a.Adopted || !s.exists(a.Kind, a.Name) {
		if err := s.provision(ctx, c, s.changedBy(a)); err != nil {
			return err
		}
	}
	a.State, a.Previous, a.Revoked = Approved, nil, false
	if a.Kind != Producer {
		a.Rights = rights
	}
	s.beginTerm(a)
	return nil
}

func (s *Service) beginTerm(a *Application) {
	a.Expires, a.Warned = time.Time{}, false
	if days := s.Environment().TermDays; days > 0 {
		a.Expires = s.records.Now().AddDate(0, 0, days)
	}
}

// Verdict is a reviewer's input to a decision.
type Verdict struct {
	Comment string `json:"comment,omitempty"`
	Version string `json:"version,omitempty" doc:"Of the application as the reviewer has read it. An approval needs it if the application was changed while it waited."`
}

// Approve grants a pending application, whatever the rules have found, or the withheld rights of an approved one.
func (s *Service) Approve(ctx context.Context, c *broker.Caller, kind Kind, name string, v Verdict) (Application, error) {
	name = kind.stored(name)
	return s.review(ctx, c, "approve", kind, name, v, func(a *Application) error {
		a.Decision = Approved
		if a.AwaitsRights() {
			a.Rights = Granted
			return nil
		}
		return s.grant(ctx, c, a, Granted)
	})
}

// Reject rejects a pending application. If the application is a change, the earlier approval stays in force.
func (s *Service) Reject(ctx context.Context, c *broker.Caller, kind Kind, name string, v Verdict) (Application, error) {
	name = kind.stored(name)
	return s.review(ctx, c, "reject", kind, name, v, func(a *Application) error {
		a.State, a.Decision = Rejected, Rejected
		if a.Previous != nil {
			a.Request, a.State, a.Previous, a.Findings = *a.Previous, Approved, nil, nil
		}
		return nil
	})
}

func (s *Service) review(ctx context.Context, c *broker.Caller, action string, kind Kind, name string, v Verdict, f func(*Application) error) (Application, error) {
	if err := cmp.Or(s.b.Admit(c, admission.Review, admission.Application.Named(kind.key(name))), checkText("comment", &v.Comment, 0, maxText)); err != nil {
		return Application{}, err
	}
	return s.step(ctx, c, action, kind, name, []State{Pending, Approved}, func(a *Application) error {
		if a.State == Approved && (action != "approve" || !a.AwaitsRights()) {
			return wrongState(action, a)
		}
		if err := a.checkVersion(action, v.Version); err != nil {
			return err
		}
		a.Reviewer, a.Comment, a.Decided = c.User, v.Comment, s.records.Now()
		return f(a)
	})
}

// Renew begins a new term. An application that has ended is judged by the rules again.
func (s *Service) Renew(ctx context.Context, c *broker.Caller, kind Kind, name string) (Application, error) {
	name = kind.stored(name)
	return s.step(ctx, c, "renew", kind, name, []State{Approved, Pending, Ended}, func(a *Application) error {
		if a.InForce() != nil {
			s.beginTerm(a)
			return nil
		}
		old := *a
		a.Adopted = s.exists(kind, name)
		return s.decide(ctx, c, &old, a)
	})
}

// End ends or withdraws an application. Nothing is deleted, but a controlled environment refuses sends to the topic, or the group's requests.
func (s *Service) End(ctx context.Context, c *broker.Caller, kind Kind, name string) (Application, error) {
	name = kind.stored(name)
	return s.step(ctx, c, "end", kind, name, []State{Approved, Pending}, func(a *Application) error {
		a.Revoked = a.Revoked || c.User != "" && !a.belongsTo(c)
		a.end()
		return nil
	})
}

func (a *Application) end() {
	a.Lapsed = a.InForce() != nil
	a.Request = *cmp.Or(a.Previous, &a.Request)
	a.State, a.Previous, a.Expires, a.Warned = Ended, nil, time.Time{}, false
}

// Transfer gives an approved application to a new owner. The rules about owners apply; a transfer that they would leave to a reviewer needs
// an operator.
func (s *Service) Transfer(ctx context.Context, c *broker.Caller, kind Kind, name, owner string) (Application, error) {
	name = kind.stored(name)
	return s.step(ctx, c, "transfer", kind, name, []State{Approved}, func(a *Application) error {
		if err := s.checkOwnerName(&owner); err != nil {
			return err
		}
		old := *a
		a.Owner, a.Applicant = owner, ""
		rules := slices.DeleteFunc(slices.Clone(s.Environment().Rules), func(r Rule) bool { return r.Check != checkOwner && r.Check != "quota" })
		findings, err := judge(rules, s.factsOf(c, a.Request))
		switch f := s.checkRights(c, &old, &a.Request); {
		case f == nil || s.mayReview(c, a):
		case a.Kind == Subscription || s.authenticates() && a.Rights == Granted:
			findings = append(findings, *f)
		default:
			a.Rights = Withheld
		}
		if len(findings) > 0 && !s.mayReview(c, a) {
			return refusal.New(refusal.NoPermission, "only an operator can hand this over, because of %v", findings[0])
		}
		return err
	})
}
