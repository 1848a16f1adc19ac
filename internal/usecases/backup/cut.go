package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// Cut is a consistent snapshot point of the cluster: the end of each shard's log at one time.
type Cut struct {
	Series  string                       `json:"series"`
	Time    time.Time                    `json:"time"`
	Cluster string                       `json:"cluster"`
	Format  int                          `json:"format" doc:"The data format that the logs need."`
	Names   map[string]map[string]string `json:"names,omitempty" doc:"The name server's key-value configuration, of a single server."`
	Shards  []ShardCut                   `json:"shards" doc:"The control shard first."`

	ClusterID string         `json:"cluster_id,omitempty" doc:"Absent for a single server."`
	Epochs    map[string]int `json:"epochs,omitempty" doc:"By shard. They tell a log from earlier and later ones of its name."`
	Copy      time.Time      `json:"copy,omitzero" doc:"The time of the restore, if the cluster is a copy that is not released."`
}

// ShardCut is the part of a shard's log that belongs to a cut.
type ShardCut struct {
	Name         string           `json:"name"`
	Start        message.Position `json:"start"`
	End          message.Position `json:"end"`
	SegmentBytes int64            `json:"segment_bytes"`
	RingBytes    int64            `json:"ring_bytes"`
}

// timedPosition is a position in a log, and a time in ms.
type timedPosition struct {
	Position message.Position
	Time     int64
}

type cutResult struct {
	Shard  ShardCut
	Format int
}

var (
	committedEndOp = leader.Op[struct{}, timedPosition]{Name: "backup-mark", Repeatable: true}
	cutOp          = leader.Op[timedPosition, cutResult]{Name: "backup-cut", Repeatable: true}
)

// committedEnd returns the current end of the committed log. A deposed leader may lack the end, so the replica first has to write an entry.
func (s *Service) committedEnd(ctx context.Context, at leader.Shard, _ struct{}) (m timedPosition, err error) {
	m.Position = at.Shard().Applied()
	if s.router.Clustered() {
		m.Position, err = at.Fence(ctx)
	}
	m.Time = at.Records.Now().UnixMilli()
	return m, err
}

// cut advances an end position to the given time.
func (s *Service) cut(_ context.Context, at leader.Shard, m timedPosition) (cutResult, error) {
	log := at.Shard().Log()
	end, err := at.Shard().EndAt(m.Position, m.Time)
	return cutResult{ShardCut{at.Name, log.Start(), end, log.SegmentBytes(), log.RingBytes()}, s.opts.Format()}, err
}

// Cut chooses an end for every log at one time, the latest of the leaders' clocks, without pausing writes. Each log includes all that was
// acknowledged when Cut began. As far as the clocks agree, no entry is included without the entries of other shards that may have caused
// it.
func (s *Service) Cut(ctx context.Context, c *broker.Caller) (cut Cut, err error) {
	if err := s.admit(c); err != nil {
		return cut, err
	}
	if cut.Series, err = s.series(ctx); err != nil {
		return cut, err
	}
	shards := s.router.Shards()
	cut.ClusterID, cut.Epochs = s.opts.Identity()
	ends, errs := leader.Each(shards, func(name string) (timedPosition, error) {
		return committedEndOp.Call(ctx, s.router, leader.Target{Shard: name, Identity: c.Identity}, struct{}{})
	})
	if err := cmp.Or(errs...); err != nil {
		return cut, err
	}
	latest := slices.MaxFunc(ends, func(a, b timedPosition) int { return cmp.Compare(a.Time, b.Time) }).Time
	results, errs := leader.Each(shards, func(name string) (cutResult, error) {
		return cutOp.Call(ctx, s.router, leader.Target{Shard: name, Identity: c.Identity}, timedPosition{ends[slices.Index(shards, name)].Position, latest})
	})
	if err := cmp.Or(errs...); err != nil {
		return cut, err
	}
	if _, epochs := s.opts.Identity(); !slices.Equal(shards, s.router.Shards()) || !maps.Equal(epochs, cut.Epochs) {
		return cut, refusal.New(refusal.Unavailable, "a shard has just been added or removed")
	}
	cut.Time, cut.Cluster, cut.Names = time.UnixMilli(latest).UTC(), s.router.Catalog().Config().Cluster, s.opts.Names()
	if restore := backups.Restored(s.router.Catalog().Records); restore.AwaitsRelease() {
		cut.Copy = restore.Time
	}
	for _, r := range results {
		cut.Shards, cut.Format = append(cut.Shards, r.Shard), max(cut.Format, r.Format)
	}
	return cut, nil
}
