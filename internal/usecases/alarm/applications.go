package alarm

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// examineApplications finds the applications that wait for a reviewer, were decided, or exceed their declarations.
func (s *Service) examineApplications(fs *findings, latest *sample.Sample) {
	reviewers := sync.OnceValue(s.opts.Reviewers)
	for a := range s.opts.Applications() {
		subject := string(a.Kind) + "/" + a.Name
		if f := fs.check(ReviewPending, subject, oneIf(a.State == approval.Pending)); f != nil {
			f.version, f.users = a.Version, reviewers() // it has no owner, who could take it and so end the reminders
			f.sayPending(a)
		}
		// The resolved alarm is kept for at least as long, and prevents a second notification.
		if f := fs.check(ApplicationDecided, subject, oneIf(a.State != approval.Ended && time.Since(a.Decided) < keepResolved)); f != nil {
			f.owner, f.users, f.event, f.old = a.Owner, []string{a.Applicant}, a.Decided.UnixMilli(), true
			f.sayDecided(a)
		}
		for _, u := range a.Measure(latest) {
			if f := fs.check(DeclarationExceeded, subject, 100*u.Measured/float64(max(u.Declared, 1))); f != nil {
				f.owner = fs.owner(string(a.Kind), a.Name)
				f.say(usageFindings[u.Field], applicationKind(string(a.Kind)), shownName(a), u.Measured, u.Declared)
			}
		}
	}
}

func shownName(a *approval.Application) string { return names.Shown(string(a.Kind), a.Name) }

var usageFindings = map[string]phrase{
	"rate":          "The rate of %s %s is %.1f messages a second; approved: %d",
	"message_bytes": "The messages of %s %s have %.0f bytes on average; approved: %d",
	"members":       "The number of members of %s %s is %.0f; approved: %d",
}

func (f *finding) sayPending(a *approval.Application) {
	kind := applicationKind(string(a.Kind))
	if a.Previous != nil {
		f.say("A change of %s %s for %s waits for a reviewer: %.0f deliveries a second, until now %.0f (version %s). Purpose: %s",
			kind, shownName(a), a.Owner, a.Cost.Deliveries, a.Previous.Cost().Deliveries, a.Version, a.Purpose)
		return
	}
	f.say("The application of %s for %s %s waits for a reviewer: %.0f deliveries a second (version %s). Purpose: %s",
		a.Owner, kind, shownName(a), a.Cost.Deliveries, a.Version, a.Purpose)
}

func (f *finding) sayDecided(a *approval.Application) {
	reviewer, comment := Text{Value: a.Reviewer}, Text{}
	if a.Reviewer == "" { // the server has no users
		reviewer = newText("A reviewer")
	}
	if a.Comment != "" {
		comment = newText(" Comment: %s", a.Comment)
	}
	switch kind := applicationKind(string(a.Kind)); {
	case a.Decision == approval.Approved:
		f.say("%s has approved the application for %s %s.%s", reviewer, kind, shownName(a), comment)
	case a.State == approval.Approved:
		f.say("%s has rejected the change of %s %s; the earlier approval stays.%s", reviewer, kind, shownName(a), comment)
	default:
		f.say("%s has rejected the application for %s %s.%s", reviewer, kind, shownName(a), comment)
	}
}

// recipients lists the receivers of an alarm's owner and of its other users, each once.
func (a *tracked) recipients(route func(owner string) []Receiver) []Receiver {
	list := slices.Clip(route(a.Owner))
	for _, user := range a.users {
		for _, r := range route(user) {
			if r.Owner != "" && r.Owner != a.Owner { // the others are in the list already
				list = append(list, r)
			}
		}
	}
	return list
}
