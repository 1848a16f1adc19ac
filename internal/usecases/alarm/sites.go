package alarm

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// takeoverNotice is how long the alarm about a takeover lasts, so that the alarm ends even if the old disks are lost permanently.
const takeoverNotice = 24 * time.Hour

func (fs *findings) sites(s *sample.Sample) {
	for _, z := range s.Zones {
		for _, shard := range z.Stops {
			fs.check(ZoneAtRisk, shard, oneIf(z.Planned)).say("Shard %s would stop if zone %s failed", shard, z.Name)
		}
	}
	if t := s.Takeover; s.At.Sub(t.Time) < takeoverNotice {
		for _, shard := range t.Unsalvaged {
			fs.check(Takeover, shard, 1).say("Shard %s has gone on without its former nodes since %s, and nothing is salvaged yet", shard, t.Time.UTC().Format(time.RFC3339))
		}
	}
	for _, address := range s.Takeover.Foreign {
		fs.check(SecondCluster, address, 1).say("The former node %s answers as a member of another cluster", address)
	}
	for _, x := range s.Standby {
		fs.check(StandbyLag, x.Node, x.Lag.Seconds()).say("Node %s of standby region %s is %v behind in shard %s", x.Node, x.Region, x.Lag.Round(time.Second), x.Shard)
		fs.check(StandbyRetention, x.Node, 100*x.RetentionUse).
			say("Node %s of standby region %s lacks %.0f %% of what retention keeps of shard %s", x.Node, x.Region, 100*x.RetentionUse, x.Shard)
	}
}
