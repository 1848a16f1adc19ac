package approval

import (
	"cmp"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const applications = records.Table[Application]("applications")

// State is the stage of an application's life cycle.
type State string

// The states of an application.
const (
	Pending  State = "pending" // a reviewer has to decide
	Approved State = "approved"
	Rejected State = "rejected"
	Ended    State = "ended"
)

// Request is the content of an application: the topic or group that a user asks for.
type Request struct {
	Kind           Kind   `json:"kind" enum:"topic,group,producer,subscription"`
	Name           string `json:"name" doc:"Of a subscription: TOPIC@GROUP."`
	Owner          string `json:"owner,omitempty" doc:"Whose services get the rights, and who gets the alarms; default: who applies."`
	Purpose        string `json:"purpose"`
	Rate           int64  `json:"rate" minimum:"1" doc:"Expected messages a second."`
	MessageBytes   int64  `json:"message_bytes,omitempty" doc:"Expected size; default 1024."`
	Members        int64  `json:"members,omitempty" doc:"Expected clients; default 1, but required with broadcast."`
	Queues         int64  `json:"queues,omitempty" doc:"Of a topic, on each shard; default: as it has, or default-topic-queues."`
	RetentionHours int64  `json:"retention_hours,omitempty" doc:"Of a topic; default: as it has, or retention-time."`
	Broadcast      bool   `json:"broadcast,omitempty" doc:"Each member of the consumer group gets every message."`
}

// Application is the latest request for a topic or a group, with its outcome.
type Application struct {
	Request
	State     State     `json:"state" enum:"pending,approved,rejected,ended"`
	Rights    Rights    `json:"rights,omitempty" enum:"granted,withheld" doc:"Whether the owner's services may use what is approved. An operator grants withheld rights by approving."`
	Findings  []Finding `json:"findings,omitempty" doc:"Why it needs, or needed, a reviewer."`
	Previous  *Request  `json:"previous,omitempty" doc:"What stays approved while a change is pending."`
	Adopted   bool      `json:"adopted,omitempty" doc:"It was there before, and keeps its configuration."`
	Inherited bool      `json:"inherited,omitempty" doc:"An earlier application adopted it, so a change of its configuration needs an operator."`
	Lapsed    bool      `json:"lapsed,omitempty" doc:"It was in force when it last ended, so renewing it is no adoption."`
	Revoked   bool      `json:"revoked,omitempty" doc:"An operator has ended it, so only a reviewer can approve it again."`
	Applicant string    `json:"applicant,omitempty"`
	Reviewer  string    `json:"reviewer,omitempty"`
	Comment   string    `json:"comment,omitempty"`
	Updated   time.Time `json:"updated"`
	Expires   time.Time `json:"expires,omitzero"`
	Warned    bool      `json:"warned,omitempty" doc:"It expires soon."`

	Superseded *Request  `json:"superseded,omitempty" doc:"The last request that was replaced or withdrawn while it waited for a reviewer."`
	Decision   State     `json:"decision,omitempty" enum:"approved,rejected" doc:"The reviewer's. A rejected change leaves the state approved."`
	Decided    time.Time `json:"decided,omitzero"`

	// The following are derived, and not stored.
	Version string       `json:"version,omitempty" doc:"Changes with all that a reviewer decides on. A decision names it."`
	Cost    Cost         `json:"cost,omitzero"`
	Changes []Difference `json:"changes,omitempty" doc:"How a pending change differs from what is approved."`
	Usage   []Usage      `json:"usage,omitempty" doc:"What is approved, and what the last sample has measured. Only when one application is read."`
}

// InForce returns the currently approved request, or nil.
func (a *Application) InForce() *Request {
	if a.State == Approved {
		return &a.Request
	}
	return a.Previous
}

// AwaitsRights reports whether the application is approved, but gives no rights until an operator approves it too.
func (a *Application) AwaitsRights() bool { return a.State == Approved && a.Rights == Withheld }

// live reports whether the application currently claims its name.
func (a *Application) live() bool { return a.State == Pending || a.State == Approved }

func (a *Application) belongsTo(c *broker.Caller) bool {
	return c.User != "" && (c.User == cmp.Or(a.Previous, &a.Request).Owner || c.User == a.Applicant)
}

// mayReview reports whether a caller may decide on an application.
func (s *Service) mayReview(c *broker.Caller, a *Application) bool {
	return s.b.Admit(c, admission.Review, admission.Application.Named(a.Kind.key(a.Name))) == nil
}

// MayChange reports whether a caller may change, renew, transfer or end an application.
func (s *Service) MayChange(c *broker.Caller, a *Application) bool {
	return s.b.Admit(c, admission.Apply, admission.Application.Named(a.Kind.key(a.Name))) == nil && s.requireOwner(c, a) == nil
}

// NeedsAdoption reports whether the application's topic or group exists without an approval, so that a new request must adopt it.
func (s *Service) NeedsAdoption(a *Application) bool {
	return (a.Kind == Topic || a.Kind == Group) && a.InForce() == nil && s.exists(a.Kind, a.Name)
}

// requireOwner refuses a caller who is neither the application's owner, nor its applicant, nor a reviewer.
func (s *Service) requireOwner(c *broker.Caller, a *Application) error {
	if a.belongsTo(c) || s.mayReview(c, a) {
		return nil
	}
	return refusal.New(refusal.NoPermission, "%s %s belongs to %s: ask the owner or an operator", a.Kind, a.Name, a.Owner)
}

// Query selects applications or resources; an empty field matches all.
type Query struct {
	Kind   Kind   `query:"kind" enum:"topic,group,producer,subscription"`
	State  State  `query:"state" enum:"pending,approved,rejected,ended"`
	Owner  string `query:"owner"`
	Cursor string `query:"cursor" doc:"The field next of the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

func (q *Query) limit() int { return min(cmp.Or(max(q.Limit, 0), 100), 1000) }

func notFound(kind Kind, name string) error {
	return refusal.New(refusal.NotFound, "there is no application for the %.20s %.255q: see `metaq application list`", kind, name)
}

// Get finds an application.
func (s *Service) Get(c *broker.Caller, kind Kind, name string) (Application, error) {
	name = kind.stored(name)
	if err := s.b.Admit(c, admission.View, admission.Application.Named(kind.key(name))); err != nil {
		return Application{}, err
	}
	r, ok := applications.Get(s.records, kind.key(name))
	if !ok {
		return Application{}, notFound(kind, name)
	}
	a := s.withStorage(r.Value)
	a.Usage = a.Measure(s.opts.Sample())
	return a, nil
}

// List returns a page of applications by kind and name, and the cursor of the next one if there is more.
func (s *Service) List(c *broker.Caller, q Query) (list []Application, next string, err error) {
	if err := s.b.Admit(c, admission.View, admission.Application.Any()); err != nil {
		return nil, "", err
	}
	var last string
	for r := range applications.Ascend(s.records, q.Cursor) {
		if a := &r.Value; q.Kind != "" && a.Kind != q.Kind || q.State != "" && a.State != q.State || q.Owner != "" && !strings.EqualFold(a.Owner, q.Owner) {
			continue
		}
		if len(list) == q.limit() {
			return list, last, nil
		}
		list, last = append(list, s.withStorage(r.Value)), r.Key
	}
	return list, "", nil
}

// Owner returns the owner of an approved topic or group, or "".
func (s *Service) Owner(kind Kind, name string) string {
	if r := s.approved(kind, name); r != nil {
		return r.Owner
	}
	return ""
}

// approved is what is approved for a name at the moment, or nil.
func (s *Service) approved(kind Kind, name string) *Request {
	r, _ := applications.Get(s.records, kind.key(name))
	return r.Value.InForce()
}
