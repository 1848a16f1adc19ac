package sample

import "time"

// Zone is a zone of the active region.
type Zone struct {
	Name    string
	Nodes   []string
	Stops   []string // the shards that its loss would stop now
	Planned bool     // there are enough zones to survive the loss of this zone
}

// Standby is the replication lag of a shard on a node of a standby region.
type Standby struct {
	Shard, Node, Region string
	Lag                 time.Duration // the age of the oldest entry that it lacks
	RetentionUse        float64       // the share that it lacks of what retention keeps; at 1 it may need a snapshot
}

// Takeover describes the last disaster takeover that created this cluster. It is zero if there was none.
type Takeover struct {
	Time       time.Time
	Unsalvaged []string // the shards for which no folder was read yet
	Foreign    []string // former addresses that answer as another cluster
}
