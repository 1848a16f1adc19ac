package popping

import (
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// checkExclusive refuses a gRPC receive while a classic member consumes the topic in a way that cannot share the group's offsets.
func (p *Pass) checkExclusive(group, topic string) error {
	mode, _ := p.pops.Mode(group, topic)
	switch m, found := p.clients.Puller(group, topic, mode.Pop); {
	case !found:
		return nil
	case m.Consumer.Model == clients.Broadcasting:
		return refusal.New(refusal.Conflict, "group %s broadcasts topic %s (client %s), and gRPC consumers cannot broadcast: give them a group of their own",
			group, topic, m.Client.ID)
	case mode.Pop:
		return refusal.New(refusal.Conflict, "client %s of group %s chooses its own queues, so it pulls topic %s although the group is in pop mode, and gRPC consumers "+
			"cannot share queues with it: stop it, or let the server assign its queues (Java: setClientRebalance(false))", m.Client.ID, group, topic)
	default:
		return refusal.New(refusal.Conflict, "client %s of group %s pulls topic %s, and gRPC consumers cannot share queues with it: stop the members that pull, "+
			"or switch them to pop mode (mqadmin setConsumeMode -t %[3]s -g %[2]s -m POP)", m.Client.ID, group, topic)
	}
}
