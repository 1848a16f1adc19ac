package popping

import "github.com/metaqio/metaq/internal/filter"

// Members that pop have one offset for all, also where they differ. A pop stops in front of a message that it does not want and another
// connected member does; that one's next pop takes it.

// rivals returns the filters of the other members that pop the topic. There are none if the group is not split, or the pop has no filter.
func (p *Pass) rivals(q *attempt) (list []*filter.Filter) {
	role := p.clients.Role(q.Client, q.group.Name)
	q.split = role.Split
	if q.filter.All() || q.Only != Take {
		return nil
	}
	for _, g := range role.Split.All() {
		if g.Name != role.Name && g.Reads(q.Topic) {
			list = append(list, &g.Consumer.Of(q.Topic).Filter)
		}
	}
	return list
}
