package server

import (
	"context"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/server/shards"
)

// standby returns what the nodes of standby regions lack of the shards that this node leads.
func (n *Server) standby() (list []sample.Standby) {
	if n.cluster == nil {
		return nil
	}
	for _, lag := range n.cluster.StandbyLags() {
		list = append(list, sample.Standby{Shard: lag.Shard, Node: lag.Node, Region: lag.Region, Lag: lag.Age, RetentionUse: n.retentionUse(lag)})
	}
	return list
}

// retentionUse compares a lag with the limit of retention that is nearest: age, size or the disk.
func (n *Server) retentionUse(lag health.StandbyLag) (share float64) {
	b, release := n.Borrow(lag.Shard)
	defer release()
	if b == nil {
		return 0
	}
	c, replica := b.Config(), b.Sampler.Latest().Replica
	if c.RetentionTime > 0 {
		share = float64(lag.Age) / float64(c.RetentionTime)
	}
	capacity := replica.LogBytes + disk.FreeBelow(replica.DiskFree, replica.DiskUse, c.DiskMaxUse)
	if c.RetentionBytes > 0 {
		share = max(share, float64(lag.Bytes)/float64(c.RetentionBytes))
	}
	if replica.DiskSize > 0 && capacity > 0 {
		share = max(share, float64(lag.Bytes)/float64(capacity))
	}
	return share
}

// sampleZones adds the active region, and which of its zones may fail.
func (n *Server) sampleZones(ctx context.Context, s *sample.Sample) {
	if n.cluster == nil {
		return
	}
	l := shards.Layout(n.broker)
	s.Region = l.Region
	if len(l.Zones) > 0 {
		for _, z := range n.cluster.Status(ctx).Zones {
			s.Zones = append(s.Zones, sample.Zone{Name: z.Name, Nodes: z.Nodes, Stops: z.Stops, Planned: z.Planned})
		}
	}
}
