package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// formerWatchTime is how long the addresses that a takeover has abandoned are polled. Clients may still use them as name servers.
const formerWatchTime = 30 * 24 * time.Hour

// ForeignAddresses returns the addresses that a takeover has abandoned and that now answer as members of an unrelated cluster. Only the control
// shard's leader polls these addresses.
func (n *Node) ForeignAddresses() []string { return *n.foreign.Load() }

func (n *Node) formerAddresses() (addresses []string) {
	for _, t := range n.record.Load().Takeovers {
		if time.Since(t.Time) < formerWatchTime {
			addresses = append(addresses, t.GivenUp...)
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// watchFormer keeps [Node.ForeignAddresses] up to date, until ctx ends or no address is left. A takeover opens the node anew.
func (n *Node) watchFormer(ctx context.Context) {
	for len(n.formerAddresses()) > 0 && period.Sleep(ctx, period.Until(routineSurvey)) {
		var foreign []string
		if n.control.state().Leading {
			own := n.record.Load()
			for _, s := range n.survey(ctx, n.formerAddresses()...) {
				if s.err == nil && s.Cluster != "" && s.Cluster != own.Cluster && !slices.Contains(own.Former, s.Cluster) && !slices.Contains(s.Former, own.Cluster) {
					foreign = append(foreign, s.address)
				}
			}
		}
		n.foreign.Store(&foreign)
	}
	n.foreign.Store(new([]string))
}
