package manage

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// NameQuery selects topics or groups.
type NameQuery struct {
	Paging
	Search string `query:"search" maxLength:"255" doc:"A part of the name, in any case."`
	System bool   `query:"system" doc:"Include the server's own, with retries and dead letters."`
}

// Select returns the page of names that match the query. It may reorder all.
func (q NameQuery) Select(all []string, system func(string) bool) Page[string] {
	part := strings.ToLower(q.Search)
	all = slices.DeleteFunc(all, func(name string) bool {
		return !q.System && system(name) || part != "" && !containsPart(name, part)
	})
	slices.Sort(all)
	return PageOf(all, q.Paging, func(name string) string { return name })
}

// SystemTopics returns a function that reports whether a topic is one of the server's own.
func (m *Service) SystemTopics() func(string) bool {
	reserved := m.ReservedTopics()
	return func(name string) bool {
		return message.IsRetryTopic(name) || message.IsDLQTopic(name) || name == message.TopicUndelivered || reserved(name)
	}
}

// ReservedTopics returns a function that reports whether a topic is a system topic that cannot be changed or deleted.
func (m *Service) ReservedTopics() func(string) bool {
	c := m.catalog.Config()
	own := append([]string{c.Cluster, message.ReplyTopic(c.Cluster)}, m.shards()...)
	return func(name string) bool { return message.IsSystemTopic(name) || slices.Contains(own, name) }
}

// HasTopic reports whether a topic exists. Light queues are not in the catalog, and count as existing.
func (m *Service) HasTopic(name string) bool {
	_, ok := m.catalog.CatalogTopic(name)
	return ok || message.IsLight(name)
}

// HasGroup reports whether a group exists. Its dead letters can outlast it.
func (m *Service) HasGroup(name string) bool {
	_, ok := m.catalog.Group(name)
	return ok
}

func systemGroup(name string) bool {
	return message.IsSystemGroup(name) || message.IsPredefinedGroup(name)
}

// Names has the sorted names of the topics and groups that users have created.
type Names struct{ Topics, Groups, Producers []string }

var producersOp = DefineRead("producer-groups", func(_ context.Context, s Shard, _ struct{}) ([]string, error) {
	return slices.Collect(maps.Keys(s.Clients.AllProducers())), nil
})

// Names lists topics, consumer groups, and the groups of the producers that are connected to a shard that answers.
func (m *Service) Names(ctx context.Context, c *broker.Caller) (Names, error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return Names{}, err
	}
	producers, _, err := producersOp.All(ctx, m, c, struct{}{})
	a := m.catalog.Admin(c)
	return Names{
		Topics:    Distinct(slices.DeleteFunc(a.TopicNames(), m.SystemTopics())),
		Groups:    Distinct(slices.DeleteFunc(a.GroupNames(), systemGroup)),
		Producers: Distinct(slices.DeleteFunc(slices.Concat(producers...), systemGroup)),
	}, err
}

// SuggestTopics returns some names of topics that contain a text, those that begin with it first. The server's own topics are offered only for their prefix.
func (m *Service) SuggestTopics(c *broker.Caller, part string, limit int) ([]string, error) {
	if err := m.Admit(c, admission.View, admission.Topic.Any()); err != nil {
		return nil, err
	}
	system := m.SystemTopics()
	var first, others []string
	dotted := strings.NewReplacer("|", ".")
	part = dotted.Replace(strings.ToLower(part))
	for _, name := range m.catalog.Admin(c).TopicNames() {
		switch at := strings.Index(dotted.Replace(strings.ToLower(name)), part); {
		case at < 0, system(name) && (at > 0 || part == ""):
		case at == 0:
			first = append(first, name)
		default:
			others = append(others, name)
		}
	}
	names := append(Distinct(first), Distinct(others)...)
	return names[:min(len(names), limit)], nil
}

// StoredTopic is [names.StoredTopic], except for the server's own topics that have the dots of the cluster's or a shard's name.
func (m *Service) StoredTopic(name string) string {
	stored := names.StoredTopic(name)
	if stored != name && m.HasTopic(name) {
		return name
	}
	return stored
}

// containsPart reports whether a stored name contains a part in any case, as it is stored or as people know it. part is in lower case.
func containsPart(stored, part string) bool {
	if strings.Contains(strings.ToLower(stored), part) {
		return true
	}
	return strings.ContainsAny(stored, "|%") && strings.Contains(strings.ToLower(names.ShownGroup(stored)), part)
}

// checkName turns the error of a rule for names into a refusal.
func checkName(err error) error {
	if err == nil {
		return nil
	}
	return &refusal.Error{Reason: refusal.InvalidName, Text: err.Error()}
}
