package alarm

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// Options configure a [Service]. The functions may be nil.
type Options struct {
	Broker   *broker.Broker // the broker of the control shard
	Sender   *notify.Sender
	Interval time.Duration // between samples
	// Clustered makes the service store all firing alarms, so that the next leader knows them. A single server stores an alarm only once a
	// receiver is notified or a user takes it.
	Clustered bool

	URL      func() string                  // returns the server's external URL, without a trailing slash
	Owner    func(kind, name string) string // of a "topic", "group" or "producer"; "" if it has none
	Email    func(user string) string       // "" if there is none
	Expiring func() []Expiring
	Log      *slog.Logger
	// Translate gives the text under a key in the language of chats and mails. It is nil for English.
	Translate func(key, english string) string

	// Delay returns how long the messages of a group's queue are meant to wait before they move on, or 0. It may be nil.
	Delay func(group string) time.Duration

	Subscriptions func() []Subscription // lists the pending and recently approved subscriptions
	Applications  func() iter.Seq[*approval.Application]
	Reviewers     func() []string // the users who decide on applications
}

// Service manages the alarms of a cluster. Its methods check the caller's role.
type Service struct {
	opts    Options
	records *records.Store
	leading atomic.Pointer[watch]
}

// New creates the service. Alarms are raised only while [Service.Lead] runs.
func New(o Options) *Service {
	if o.URL == nil {
		o.URL = func() string { return "" }
	}
	if o.Owner == nil {
		o.Owner = func(_, _ string) string { return "" }
	}
	if o.Email == nil {
		o.Email = func(string) string { return "" }
	}
	if o.Expiring == nil {
		o.Expiring = func() []Expiring { return nil }
	}
	if o.Subscriptions == nil {
		o.Subscriptions = func() []Subscription { return nil }
	}
	if o.Applications == nil {
		o.Applications = func() iter.Seq[*approval.Application] { return slices.Values([]*approval.Application{}) }
	}
	if o.Reviewers == nil {
		o.Reviewers = func() []string { return nil }
	}
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Service{opts: o, records: o.Broker.Records}
}

// link is the console's list of alarms.
func (s *Service) link() string { return s.opts.URL() + "/console/alarms" }

// current returns the running watch, or else a watch loaded from the records.
func (s *Service) current() *watch {
	if w := s.leading.Load(); w != nil {
		return w
	}
	return s.load()
}

// Filter chooses alarms; empty fields choose all.
type Filter struct {
	State, Kind, Subject, Owner string
	Silenced                    string // "true" or "false"
	After                       string // a cursor from List
	Limit                       int    // 100 if zero, 1,000 at most
}

func (f *Filter) matches(a *Alarm, quiet []Silence) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	return is(f.State, string(a.State)) && is(f.Kind, string(a.Kind)) && is(f.Owner, a.Owner) && covers(f.Subject, a) &&
		(f.Silenced == "" || f.Silenced == strconv.FormatBool(!silencedUntil(quiet, a).IsZero()))
}

var states = []State{Firing, Pending, Resolved}

// List returns a page of alarms, firing and critical ones first, the cursor of the next page if any, and the total number of matches.
func (s *Service) List(c *broker.Caller, f Filter) (list []Alarm, next string, total int, err error) {
	if err := s.admit(c, admission.View, admission.Alarm.Any()); err != nil {
		return nil, "", 0, err
	}
	if f.State != "" && !slices.Contains(states, State(f.State)) {
		return nil, "", 0, refusal.New(refusal.InvalidParameter, "%.40q is no state of alarms: use firing, pending or resolved", f.State)
	}
	if err := Kind(f.Kind).check(); f.Kind != "" && err != nil {
		return nil, "", 0, err
	}
	if f.Silenced != "" && f.Silenced != "true" && f.Silenced != "false" {
		return nil, "", 0, refusal.New(refusal.InvalidParameter, "silenced is %.40q: use true or false", f.Silenced)
	}
	type sortEntry struct {
		cursor string
		alarm  *tracked
	}
	var entries []sortEntry
	describe, quiet, w := s.describer(), s.activeSilences(), s.current()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.alarms {
		if f.matches(&a.Alarm, quiet) {
			total++
			if cursor := strconv.Itoa(slices.Index(states, a.State)) + a.Severity + "," + a.Subject + "," + string(a.Kind); cursor > f.After {
				entries = append(entries, sortEntry{cursor, a})
			}
		}
	}
	slices.SortFunc(entries, func(a, b sortEntry) int { return strings.Compare(a.cursor, b.cursor) })
	if limit := min(cmp.Or(max(f.Limit, 0), 100), 1000); len(entries) > limit {
		entries, next = entries[:limit], entries[limit-1].cursor
	}
	for _, p := range entries {
		list = append(list, describe(p.alarm))
	}
	return list, next, total, nil
}

// describer returns a function that fills in the fields of an alarm that are not stored.
func (s *Service) describer() func(*tracked) Alarm {
	link, quiet := s.link(), s.activeSilences()
	return func(t *tracked) Alarm {
		a, info := t.Alarm, t.Kind.info()
		a.Finding = t.Text
		a.Unit, a.Meaning, a.Next, a.Link, a.SilencedUntil = info.Unit, info.Meaning, NextStep(info.Next, a.SubjectKind, a.Subject), link+"/"+a.ID, silencedUntil(quiet, &a)
		return a
	}
}

// Get finds an alarm.
func (s *Service) Get(c *broker.Caller, id string) (Alarm, error) {
	if err := s.admit(c, admission.View, admission.Alarm.Named(id)); err != nil {
		return Alarm{}, err
	}
	describe, w := s.describer(), s.current()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.alarms {
		if a.ID == id {
			return describe(a), nil
		}
	}
	return Alarm{}, &refusal.Error{
		Reason: refusal.NotFound, Text: fmt.Sprintf("there is no alarm %.100q; resolved ones are kept for a day", id), Next: "metaq alarm list",
	}
}

// Take acknowledges an alarm on behalf of the caller, which stops its reminders.
func (s *Service) Take(ctx context.Context, c *broker.Caller, id string) error {
	return s.assign(ctx, c, id, "take", callerName(c))
}

// Release undoes Take.
func (s *Service) Release(ctx context.Context, c *broker.Caller, id string) error {
	return s.assign(ctx, c, id, "release", "")
}

func (s *Service) assign(ctx context.Context, c *broker.Caller, id, action, to string) error {
	a, err := s.Get(c, id)
	if err != nil {
		return err
	}
	if err := s.admit(c, admission.HandleAlarm, admission.Alarm.Named(id).OwnedBy(a.Owner)); err != nil {
		return err
	}
	if a.State == Resolved {
		return refusal.New(refusal.Conflict, "alarm %s is resolved already", id)
	}
	w := s.leading.Load()
	if w == nil {
		return refusal.ErrFollower
	}
	if err := s.opts.Broker.Audit.Record(ctx, c, audit.Change{Action: action, Kind: "alarm", Name: id, Before: a.TakenBy, After: to}); err != nil {
		return err
	}
	w.mu.Lock()
	if t := w.alarms[key{a.Kind, a.Subject}]; t != nil {
		t.TakenBy, t.Revision, w.stored = to, w.change(), true
	}
	w.mu.Unlock()
	w.awaitSave(ctx)
	return nil
}

// callerName returns the caller's user name, or the caller's address on a server without users.
func callerName(c *broker.Caller) string { return cmp.Or(c.User, c.Addr.Addr().String()) }

func (s *Service) admit(c *broker.Caller, action admission.Action, on admission.Resource) error {
	return s.opts.Broker.Admit(c, action, on)
}

// admitScope checks whether a caller may set a rule or silence. Only those for one kind of alarm of a group have an owner.
func (s *Service) admitScope(c *broker.Caller, kind Kind, subject string) error {
	if kind.info().SubjectKind != ofGroup {
		return s.admit(c, admission.HandleAlarm, admission.Alarm.Any())
	}
	subject = kind.StoredSubject(subject)
	return s.admit(c, admission.HandleAlarm, admission.Group.Named(subject).OwnedBy(s.opts.Owner("group", subject)))
}

// maxText bounds subjects, owners and reasons, in bytes.
const maxText = 300

func checkText(what, text string) error {
	if len(text) > maxText || notify.Line(text, maxText) != text {
		return refusal.New(refusal.InvalidParameter, "the %s must be one line of at most %d bytes", what, maxText)
	}
	return nil
}

func tooMany(what string, limit int) error {
	return &refusal.Error{
		Reason: refusal.InvalidParameter, Text: fmt.Sprintf("there are %d %s, which is the limit", limit, what), Limit: strconv.Itoa(limit),
		Next: "remove some first",
	}
}
