package approval

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

const (
	maxApplications    = 200_000
	maxUnapproved      = 1000 // of one applicant, so that nobody fills the table alone
	maxAuditedRefusals = 10   // refusals of one user in an hour
)

// Apply submits a new application, or changes the caller's application. If the rules approve it, the topic or consumer group exists when
// Apply returns; otherwise the application is pending. A refusal changes nothing, and names the rules and the values that would pass.
func (s *Service) Apply(ctx context.Context, c *broker.Caller, r Request) (Application, error) {
	return s.apply(ctx, c, r, "apply")
}

// Adopt is like Apply, for a topic or group that was created without an application. The existing configuration stays.
func (s *Service) Adopt(ctx context.Context, c *broker.Caller, r Request) (Application, error) {
	return s.apply(ctx, c, r, "adopt")
}

func (s *Service) apply(ctx context.Context, c *broker.Caller, r Request, action string) (Application, error) {
	r.Name = r.Kind.stored(r.Name)
	r.Owner = cmp.Or(r.Owner, s.Owner(r.Kind, r.Name), c.User)
	if err := cmp.Or(s.b.Admit(c, admission.Apply, admission.Application.Named(r.Kind.key(r.Name))), s.check(&r)); err != nil {
		return Application{}, err
	}
	adopt := action == "adopt"
	return s.change(ctx, c, action, r.Kind, r.Name, func(a *Application) error {
		exists := s.exists(r.Kind, r.Name)
		switch {
		case a.live() && s.requireOwner(c, a) != nil:
			return s.requireOwner(c, a)
		case r.Kind == Producer, r.Kind == Subscription: // it has no configuration that could be overwritten
		case r.Kind == Group && !exists && cmp.Or(a.Owner, r.Owner) != r.Owner && s.exists(Topic, message.DLQTopic(r.Name)):
			return refusal.New(refusal.Conflict, "a deleted group %s has left dead letters, which are not for %s: choose another name, or have an operator run `metaq topic delete '%s'`",
				r.Name, r.Owner, message.DLQTopic(r.Name))
		case adopt && !exists:
			return refusal.New(refusal.NotFound, "there is no %s %s to adopt: apply for a new one", r.Kind, r.Name)
		case !adopt && exists && a.InForce() == nil:
			return refusal.New(refusal.Conflict, "the %s %s exists already, and has no owner: adopt it (--adopt)", r.Kind, r.Name)
		}
		if err := s.checkCapacity(c, a); err != nil {
			return err
		}
		old := *a
		*a = Application{Request: r, Adopted: adopt && r.Kind != Subscription, Applicant: c.User, Revoked: old.Revoked}
		a.Inherited = exists && (old.Adopted || old.Inherited)
		if a.Previous = old.InForce(); a.Previous != nil {
			a.Queues, a.RetentionHours = cmp.Or(a.Queues, a.Previous.Queues), cmp.Or(a.RetentionHours, a.Previous.RetentionHours)
			a.Expires, a.Warned, a.Rights = old.Expires, old.Warned, old.Rights
		}
		return s.decide(ctx, c, &old, a)
	})
}

// decide evaluates the rules for an application that replaces old.
func (s *Service) decide(ctx context.Context, c *broker.Caller, old, a *Application) (err error) {
	if a.Adopted {
		a.Queues, a.RetentionHours = 0, 0 // what it has counts
	}
	if err := s.checkUndeclaredBroadcast(a); err != nil {
		return err
	}
	if a.Findings, err = judge(s.Environment().Rules, s.factsOf(c, a.Request)); err != nil {
		s.auditRefusal(ctx, c, a, err)
		return err
	}
	if a.Kind == Subscription {
		if err := s.admitSubscription(ctx, a.Name); err != nil {
			return err
		}
	}
	if a.Revoked {
		a.Findings = append(a.Findings, Finding{"revoked", "an operator has ended the last application", "only a person's decision"})
	}
	if a.Inherited && !a.Adopted && !s.mayReview(c, a) && s.reconfigures(s.changedBy(a)) {
		a.Findings = append(a.Findings, Finding{"adopted", "it changes the configuration of what was adopted, and others may depend on it", "its present queues, retention, rate limit and broadcast"})
	}
	if f := s.checkProducers(old, &a.Request); f != nil {
		a.Findings = append(a.Findings, *f)
	}
	rights := Granted
	if f := s.checkRights(c, old, &a.Request); f != nil && (a.Kind == Subscription || s.authenticates()) {
		a.Findings = append(a.Findings, *f)
	} else if f != nil {
		rights = Withheld
	}
	a.Decision, a.Decided = "", time.Time{}
	a.State, a.Reviewer, a.Comment = Pending, "", ""
	if len(a.Findings) > 0 {
		return nil
	}
	return s.grant(ctx, c, a, rights)
}

// auditRefusal audits a user's first refusals in an hour: more could push real changes out of the trail. REQUIRES: changing.
func (s *Service) auditRefusal(ctx context.Context, c *broker.Caller, a *Application, why error) {
	if now := s.records.Now(); now.Sub(s.refusalsSince).Abs() >= time.Hour {
		s.refusals, s.refusalsSince = map[string]int{}, now
	}
	if s.refusals[c.User]++; s.refusals[c.User] <= maxAuditedRefusals {
		s.b.Audit.RecordCompleted(ctx, c, audit.Change{Action: "refuse", Kind: "application", Name: a.Kind.key(a.Name), After: map[string]any{"request": a.Request, "refusal": why.Error()}})
	}
}

// DefaultMessageBytes is the size that a request without one declares.
const DefaultMessageBytes = 1024

// Check fills in the defaults and the stored name of a request, and refuses a request that is invalid on any server.
func (r *Request) Check() error {
	r.Name = r.Kind.stored(r.Name)
	validName := message.ValidGroup
	switch r.Kind {
	case Topic:
		validName = message.ValidTopic
	case Subscription:
		validName = validSubscription
	}
	switch err := cmp.Or(r.Kind.check(), validName(r.Name)); {
	case err != nil:
		return invalid("%.500v", err)
	case r.Kind != Topic && (r.Queues != 0 || r.RetentionHours != 0):
		return invalid("only a topic has queues and a retention")
	case r.Broadcast && (r.Kind != Group || r.Members == 0):
		return invalid("broadcast is for a consumer group, and needs the number of its members")
	}
	r.Owner, r.MessageBytes, r.Members = strings.ToLower(r.Owner), cmp.Or(r.MessageBytes, DefaultMessageBytes), cmp.Or(r.Members, 1)
	return cmp.Or(
		checkText("owner", &r.Owner, 1, maxName), checkText("purpose", &r.Purpose, 1, maxText), checkNumber("rate", r.Rate, 1, 1e9),
		checkNumber("message_bytes", r.MessageBytes, 1, math.MaxInt32), checkNumber("members", r.Members, 1, 1e6),
		checkNumber("queues", r.Queues, 0, 1<<16), checkNumber("retention_hours", r.RetentionHours, 0, forEver),
	)
}

// check calls [Request.Check], and also refuses a request that this server's limits rule out.
func (s *Service) check(r *Request) error {
	conf := s.b.Config()
	switch {
	case r.Kind.check() == nil && s.reserved(r.Kind, r.Name):
		return invalid("the %s %.255s belongs to the server or its tools, and needs no application", r.Kind, r.Name)
	case r.MessageBytes > int64(conf.MaxMessageBytes):
		return beyondSetting("message_bytes", r.MessageBytes, int64(conf.MaxMessageBytes), "max-message-bytes")
	}
	return cmp.Or(r.Check(), s.checkOwnerName(&r.Owner))
}

// checkOwnerName normalizes an owner's name like a user name, because a user of that name may be added later.
func (s *Service) checkOwnerName(owner *string) error {
	*owner = strings.ToLower(*owner)
	if u, _ := s.opts.Access.Lookup(*owner); u.IsService() {
		return invalid("the owner %s is a service: name the user who owns it, whose services all get the rights", u.Name)
	}
	return checkText("owner", owner, 1, maxName)
}

func beyondSetting(field string, n, limit int64, setting string) error {
	return &refusal.Error{
		Reason: refusal.InvalidParameter, Limit: fmt.Sprint(limit), Setting: setting, Text: fmt.Sprintf("%s is %d, and this server allows %d (%s)", field, n, limit, setting),
	}
}

// forEver stands for a retention without a limit, in hours.
const forEver = 1_000_000

// hours rounds a retention up.
func hours(d time.Duration) int64 {
	if d <= 0 {
		return forEver
	}
	return min(int64(math.Ceil(d.Hours())), forEver)
}

// checkCapacity refuses an application that would exceed the limit on the number of applications.
func (s *Service) checkCapacity(c *broker.Caller, a *Application) error {
	if a.State != "" {
		return nil
	}
	if applications.Len(s.records) >= maxApplications {
		return refusal.New(refusal.Conflict, "there are %d applications, which is the limit; closed ones are forgotten after %d days", maxApplications, closedDays)
	}
	if s.count(func(a Application) bool { return a.Applicant == c.User && a.State != Approved }) >= maxUnapproved {
		return refusal.New(refusal.Conflict, "you have %d pending or closed applications, which is the limit; closed ones are forgotten after %d days", maxUnapproved, closedDays)
	}
	return nil
}

func (s *Service) count(matches func(Application) bool) (n int64) {
	for r := range applications.Ascend(s.records, "") {
		if matches(r.Value) {
			n++
		}
	}
	return n
}

func (s *Service) factsOf(c *broker.Caller, r Request) *facts {
	u, known := s.opts.Access.Lookup(r.Owner)
	f := &facts{Request: r, ownerExists: known && !u.Disabled || !s.opts.Access.Enabled()}
	old, _ := applications.Get(s.records, r.Kind.key(r.Name))
	resumes := old.Value.Lapsed && old.Value.State == Ended && old.Value.Owner == r.Owner && s.requireOwner(c, &old.Value) == nil
	f.adopts = !resumes && s.Environment().Mode == Controlled && s.exists(r.Kind, r.Name) && s.Owner(r.Kind, r.Name) == ""
	f.owned = 1 + s.count(func(a Application) bool {
		return a.live() && a.Kind == r.Kind && a.Owner == r.Owner && a.Name != r.Name
	})
	if r.Kind == Topic {
		t, _ := s.b.CatalogTopic(r.Name)
		t = t.Any()
		f.Queues = cmp.Or(r.Queues, int64(t.WriteQueues), int64(s.b.Config().DefaultQueues))
		f.RetentionHours = s.retentionHours(&r)
	}
	return f
}
