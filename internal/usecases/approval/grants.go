package approval

import (
	"context"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/message"
)

// grants are derived from the applications. The folder of an older release may lack them, and reconcile adds them.
const grants = records.Table[bool](admission.Grants)

// Rights says whether an approved application lets its owner's services use the topic or group.
type Rights string

// The values of Rights. A producer group has none.
const (
	Granted  Rights = "granted"
	Withheld Rights = "withheld" // until an operator approves the application
)

// withRights fills in the rights of an application that an older release has stored.
func withRights(a Application) Application {
	if a.Rights != "" || a.Kind == Producer || a.InForce() == nil && !a.Lapsed {
		return a
	}
	reviewed := a.State == Approved && a.Reviewer != "" && len(a.Findings) > 0 // a rejected change leaves no findings
	a.Rights = Granted
	if (a.Adopted || a.Inherited) && !reviewed {
		a.Rights = Withheld
	}
	return a
}

// grantKey returns the key of the grant that an application gives, or "".
func grantKey(a Application) string {
	r := a.InForce()
	if r == nil || withRights(a).Rights != Granted {
		return ""
	}
	if r.Kind == Subscription {
		topic, group := SplitSubscription(r.Name)
		return admission.GrantKey(r.Owner, r.Kind.key(group+"/"+topic))
	}
	return admission.GrantKey(r.Owner, r.Kind.key(r.Name))
}

// grantChanges returns the changes of grants that follow from a change of an application.
func grantChanges(before, after Application) (changes []records.Change) {
	was, is := grantKey(before), grantKey(after)
	if was != "" && was != is {
		changes = append(changes, grants.Delete(was))
	}
	if is != "" && was != is {
		changes = append(changes, grants.Put(is, true))
	}
	return changes
}

// reconcile makes the grants and the bans of broadcast match the applications, which an older release may have stored without them. REQUIRES: changing.
func (s *Service) reconcile(ctx context.Context) error {
	missing := map[string]bool{}
	for r := range applications.Ascend(s.records, "") {
		if key := grantKey(r.Value); key != "" {
			missing[key] = true
		}
	}
	changes := s.staleBans()
	for r := range grants.Ascend(s.records, "") {
		if !missing[r.Key] {
			changes = append(changes, grants.Delete(r.Key))
		}
		delete(missing, r.Key)
	}
	for key := range missing {
		changes = append(changes, grants.Put(key, true))
	}
	return s.records.WriteAll(ctx, changes...)
}

// authenticates reports whether rights have an effect, or are about to.
func (s *Service) authenticates() bool {
	return s.b.Config().Authentication != config.AuthenticationOff
}

// checkRights returns a finding if a request would give its owner rights that only a reviewer can give. old is the stored application.
func (s *Service) checkRights(c *broker.Caller, old *Application, r *Request) *Finding {
	inForce := old.InForce()
	if inForce == nil && old.State == Ended && old.Lapsed && r.Kind != Subscription && old.belongsTo(c) {
		inForce = &old.Request
	}
	entitled := inForce != nil && withRights(*old).Rights == Granted
	switch {
	case r.Kind == Producer, entitled && inForce.Owner == r.Owner:
		return nil
	case r.Kind == Subscription:
		topic, _ := SplitSubscription(r.Name)
		return &Finding{"rights", fmt.Sprintf("%s would get the messages of topic %s", r.Owner, topic), "only a person's decision"}
	case entitled && inForce.Owner == c.User, !s.inUse(r.Kind, r.Name), s.mayReview(c, &Application{Request: *r}):
		return nil
	case entitled:
		return &Finding{"rights", fmt.Sprintf("the rights would pass from %s to %s", inForce.Owner, r.Owner), "a request by " + inForce.Owner}
	case !s.exists(r.Kind, r.Name):
		return &Finding{"rights", r.Owner + " would get the retries or dead letters of a deleted group of that name", "a new name"}
	}
	return &Finding{"rights", fmt.Sprintf("%s would get the rights to a %s that exists already", r.Owner, r.Kind), "a new name"}
}

// inUse reports whether a right to a topic or group could reach messages that exist. Retries and dead letters can outlast their group.
func (s *Service) inUse(kind Kind, name string) bool {
	return s.exists(kind, name) || kind == Group && (s.exists(Topic, message.RetryTopic(name)) || s.exists(Topic, message.DLQTopic(name)))
}

// checkProducers returns a finding if services of others are connected with a producer group that gets a new owner.
func (s *Service) checkProducers(old *Application, r *Request) *Finding {
	if inForce := old.InForce(); r.Kind != Producer || inForce != nil && inForce.Owner == r.Owner {
		return nil
	}
	var others []string
	for _, name := range s.opts.ProducerUsers(r.Name) {
		if u, _ := s.opts.Access.Lookup(name); name != r.Owner && u.Owner != r.Owner {
			others = append(others, name)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return &Finding{"shared-producer-group", fmt.Sprintf("the producer group is in use by %.200s", strings.Join(others, ", ")), "a name that no other application uses"}
}
