package alarm

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/sample"
)

func (fs *findings) sites(s *sample.Sample) {
	for _, z := range s.Zones {
		for _, shard := range z.Stops {
			fs.check(ZoneAtRisk, shard, oneIf(z.Planned)).say("Shard %s would stop if zone %s failed", shard, z.Name)
		}
	}
	for _, x := range s.Standby {
		fs.check(StandbyLag, x.Node, x.Lag.Seconds()).say("Node %s of standby region %s is %v behind in shard %s", x.Node, x.Region, x.Lag.Round(time.Second), x.Shard)
		fs.check(StandbyRetention, x.Node, 100*x.RetentionUse).
			say("Node %s of standby region %s lacks %.0f %% of what retention keeps of shard %s", x.Node, x.Region, 100*x.RetentionUse, x.Shard)
	}
}
