package manage

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/spelling"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// NoTopic returns the error for a topic that does not exist.
func NoTopic(name string) error {
	return refusal.Missing(refusal.TopicNotFound, "there is no topic %.255q", name)
}

// NoGroup returns the error for a group that does not exist.
func NoGroup(name string) error {
	return refusal.Missing(refusal.GroupNotFound, "there is no group %.255q", name)
}

// Suggest adds the nearest name that the caller may see to the refusal of a missing topic or group. It returns other errors as they are.
// The API and the console call it for the errors that they show, because use cases pass over many such refusals.
func (m *Service) Suggest(c *broker.Caller, err error) error {
	if !refusal.Is(err, refusal.TopicNotFound, refusal.GroupNotFound) {
		return err
	}
	why, kind := *refusal.Of(err), "topic"
	if why.Reason == refusal.GroupNotFound {
		kind = "group"
	}
	nearest := m.Nearest(c, kind, why.Name)
	if nearest == "" {
		return err
	}
	why.Next = fmt.Sprintf("did you mean %q?", names.Shown(kind, nearest))
	return &why
}

// Nearest returns the stored name of the topic or group that is most like a wrong one, among those that the caller may see, or "".
func (m *Service) Nearest(c *broker.Caller, kind, wrong string) string {
	list, resource, system := m.catalog.Admin(c).GroupNames, admission.Group, systemGroup
	if kind == "topic" {
		list, resource, system = m.catalog.Admin(c).TopicNames, admission.Topic, m.SystemTopics()
	}
	known := list()
	if wrong == "" || system(wrong) || slices.Contains(known, wrong) { // a known one is missing only on a shard
		return ""
	}
	known = slices.DeleteFunc(known, func(name string) bool {
		return system(name) || spelling.Nearest(wrong, []string{name}) == "" || !m.Permits(c, admission.View, resource.Named(name))
	})
	slices.Sort(known)
	return spelling.Nearest(wrong, known)
}
