package pulling

import "github.com/metaqio/metaq/internal/broker/support/refusal"

// admitBroadcast refuses the pull of a member that broadcasts without the approval that a controlled environment requires. r is nil for a pull that has waited.
func (p *Pass) admitBroadcast(q *pull, r *Request) error {
	switch {
	case !p.tx.Admission.ForbidsBroadcast(&q.group.Group), q.role.Divides():
		return nil
	case q.role.Consumer != nil:
		return p.tx.Admission.BroadcastRefusal(q.group.Name)
	case r != nil && r.Lite && !r.UsesOffsets: // with assigned queues, the client pulls before the heartbeat that names its model
		return refusal.New(refusal.NotSubscribed, "the consumer's group info not exist, group: %s: the group may not broadcast, "+
			"and no heartbeat has told yet whether this client does", q.group.Name)
	}
	return nil
}
