package definitions

import (
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Stored returns a copy of the set with the stored names of all topics and groups.
func (s Set) Stored() Set {
	s.Topics, s.Groups = slices.Clone(s.Topics), slices.Clone(s.Groups)
	for i := range s.Topics {
		s.Topics[i].Name = names.StoredTopic(s.Topics[i].Name)
	}
	for i := range s.Groups {
		s.Groups[i].storeNames()
	}
	return s
}

func (g *Group) storeNames() {
	g.Name, g.Attributes, g.Forbidden = names.StoredGroup(g.Name), StoredAttributes(g.Attributes), slices.Clone(g.Forbidden)
	for i, topic := range g.Forbidden {
		g.Forbidden[i] = names.StoredTopic(topic)
	}
	if len(g.Pop) == 0 {
		return
	}
	pop := map[string]int32{}
	for _, topic := range slices.Sorted(maps.Keys(g.Pop)) {
		pop[names.StoredTopic(topic)] = g.Pop[topic]
	}
	g.Pop = pop
}

// StoredAttributes returns the attributes of a group with the stored name of the topic that they name.
func StoredAttributes(attributes map[string]string) map[string]string {
	if parent := attributes[entry.AttributeLiteParent]; parent != "" {
		attributes = maps.Clone(attributes)
		attributes[entry.AttributeLiteParent] = names.StoredTopic(parent)
	}
	return attributes
}
