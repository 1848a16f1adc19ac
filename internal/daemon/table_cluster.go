package daemon

import (
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

// clusterSettings are the group Cluster of [Table].
var clusterSettings = []Setting{
	{
		Name: "join", Group: "Cluster", Unit: "`host:port,…`",
		Help:    "Broker addresses of the nodes of a cluster, this one included, or one DNS name for all. See [Clusters](cluster.md).",
		binding: addresses(func(s *Settings) *[]string { return &s.Join }),
	}, {
		Name: "join-nodes", Group: "Cluster", Default: "3",
		Help:    "Number of nodes that a single DNS name in `join` must stand for before a new cluster forms. With `1`, `join` may be this node's own address: a [cluster of one node](cluster.md#a-cluster-of-one-node).",
		binding: integer(func(s *Settings) *int { return &s.JoinNodes }, 1, placement.MaxShards),
	}, {
		Name: "shards", Group: "Cluster", Default: "0", Unit: "0 = one per node",
		Help:    "Shards of a cluster that empty nodes form. Later, add or remove shards with `metaq cluster rebalance`; an [import](import.md) adds one for each broker.",
		binding: integer(func(s *Settings) *int { return &s.Shards }, 0, placement.MaxShards),
	}, {
		Name: "scale-out", Group: "Cluster", Default: "auto", Unit: "`auto`, `on` or `off`", Reloadable: true,
		Help: "Whether the [rules for large clusters](scale.md) begin to hold once there are more than five nodes or eight shards. That needs data format 18, " +
			"and cannot be undone. `auto` is on in a cluster that was founded with that format.",
		binding: choice(func(s *Settings) *Switch { return &s.ScaleOut }, SwitchAuto, SwitchOn, SwitchOff),
	}, {
		Name: "topic-shards", Group: "Cluster", Default: "4", Reloadable: true,
		Help:    "Shards of a [new topic](scale.md#topics) in a cluster that scales out and has more than eight.",
		binding: integer(func(s *Settings) *int { return &s.TopicShards }, 1, placement.MaxShards),
	}, {
		Name: "rebuild-after", Group: "Cluster", Default: "auto", Unit: "`auto`, `off` or a duration", Reloadable: true,
		Help: "How long a node may be down before its replicas are [rebuilt](scale.md#a-node-that-stays-down) on others. That needs data format 18. " +
			"`auto` is 30 minutes in a cluster that was founded with that format, and otherwise off.",
		binding: optionalDuration(func(s *Settings) *time.Duration { return &s.RebuildAfter }),
	}, {
		Name: "rebuild-shards", Group: "Cluster", Default: "4", Reloadable: true,
		Help:    "Shards that are rebuilt at a time. `snapshot-bytes-per-second` limits what each node sends for that.",
		binding: integer(func(s *Settings) *int { return &s.RebuildShards }, 1, placement.MaxShards),
	}, {
		Name: "shard-drain-time", Group: "Cluster", Default: "40s", Reloadable: true,
		Help: "How long a shard that is [being removed](cluster.md#removing-shards) still takes sends of producers with old routes, and how long each step of " +
			"[a resize](scale.md#resizing-a-topic) waits for them. Official clients ask for routes every 30 s.",
		binding: duration(func(s *Settings) *time.Duration { return &s.ShardDrainTime }, 0, 24*time.Hour),
	}, {
		Name: "cluster-secret-file", Group: "Cluster",
		Help:    "File with the secret by which nodes know each other. `metaq cluster secret` makes one; nodes on loopback need none.",
		binding: optionalText(func(s *Settings) *string { return &s.ClusterSecretFile }),
	}, {
		Name: "cluster-secret", Group: "Cluster",
		Help:    "The secret itself, for use as an environment variable. `cluster-secret-file` takes precedence.",
		binding: hidden(func(s *Settings) *string { return &s.ClusterSecret }),
	}, {
		Name: "zone", Group: "Cluster",
		Help:    "Name of the nodes that may fail together with this one, such as a data centre or a rack. See [Zones](disasters.md#zones).",
		binding: siteName(func(s *Settings) *string { return &s.Zone }),
	}, {
		Name: "region", Group: "Cluster",
		Help:    "Name of this node's region. One region votes; nodes of another one are a [standby](disasters.md#a-standby-region).",
		binding: siteName(func(s *Settings) *string { return &s.Region }),
	}, {
		Name: "learner", Group: "Cluster", Default: "false",
		Help:    "Join as a copy of all shards that neither votes nor is waited for. See [Learners](../operations/replicas.md#learners).",
		binding: toggle(func(s *Settings) *bool { return &s.Learner }),
	}, {
		Name: "snapshot-bytes-per-second", Group: "Cluster", Default: "64MiB", Unit: "bytes, 0 = no limit", Reloadable: true,
		Help:    "Rate at which a node sends [snapshots](../operations/replicas.md#snapshots), all together. Keep it above the rate of sends.",
		binding: size(func(s *Settings) *int64 { return &s.SnapshotBytesPerSecond }, 0, 1<<40),
	}, {
		Name: "retention-follower-wait", Group: "Cluster", Default: "30m", Reloadable: true,
		Help:    "How long retention keeps segments for a replica that lacks them. It does not wait above `disk-max-use`.",
		binding: duration(func(s *Settings) *time.Duration { return &s.RetentionFollowerWait }, 0, 365*24*time.Hour),
	}, {
		Name: "spool-bytes", Group: "Cluster", Default: "1GiB", Unit: "bytes, 0 = none", Reloadable: true,
		Help:    "How much a node keeps on its disk for [available topics](disasters.md#availability-or-consistency) while it reaches no leader.",
		binding: size(func(s *Settings) *int64 { return &s.SpoolBytes }, 0, 1<<40),
	}, {
		Name: "spare-processor", Group: "Cluster", Default: "true",
		Help:    "On Linux, a node of a cluster gives Go's scheduler one more processor, which [saves wake-ups](costs.md#the-spare-processor). The node then reads its container's processor limit only at its start.",
		binding: toggle(func(s *Settings) *bool { return &s.SpareProcessor }),
	},
}
