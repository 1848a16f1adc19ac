package broker

import (
	"slices"

	"github.com/metaqio/metaq/internal/filter"
)

// Members that pop have one offset for all, also where they differ (subgroups.go). A pop stops in front of a message that it does not want and another
// connected member does; that one's next pop takes it.

// rivals are the filters of the other members that pop a topic; none where the group is not split, or a pop wants everything.
func (p *Pass) rivals(q *popping) (list []*filter.Filter) {
	role := p.b.clients.role(q.Client, q.group.Name)
	if q.split = role.split; q.filter.All() || q.Only != Take {
		return nil
	}
	for _, g := range role.split.all() {
		if g.name != role.name && g.reads(q.Topic) {
			list = append(list, &g.consumer.Of(q.Topic).filter)
		}
	}
	return list
}

// leaves says whether a pop leaves a message to another member.
func (q *pull) leaves(props []byte) bool {
	return slices.ContainsFunc(q.rivals, func(f *filter.Filter) bool { return f.MatchProperties(props) })
}
