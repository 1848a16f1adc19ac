package config

import (
	"slices"
	"time"
)

// ShardSettings are the settings that may differ between the shards of a cluster. They include all settings that delete messages.
type ShardSettings struct {
	Permission     int32
	RetentionTime  time.Duration
	RetentionBytes int64
	CompactionLag  time.Duration
	DiskMaxUse     float64
	WriteBlock     *WriteBlock
}

// WriteBlock describes which sends a shard blocks during an import or its own removal. A nil value blocks none.
type WriteBlock struct {
	All      bool // also the broker's own: the queues must stay equal to the source's
	Topics   []string
	Removing int64 // ms since 1970 at which the shard's removal began; 0 for an import
}

// RemovalAge is how long the shard's removal has been going on at a time in ms since 1970; 0 if the shard stays.
func (h *WriteBlock) RemovalAge(now int64) time.Duration {
	if !h.Removes() {
		return 0
	}
	return time.Duration(max(now-h.Removing, 1)) * time.Millisecond
}

// Removes reports whether the shard is being removed.
func (h *WriteBlock) Removes() bool { return h != nil && h.Removing != 0 }

// Covers reports whether clients' sends to a topic are refused. "*" among the topics stands for all.
func (h *WriteBlock) Covers(topic string) bool {
	return h != nil && (h.All || slices.Contains(h.Topics, topic) || slices.Contains(h.Topics, "*"))
}

// SettingsOf returns the settings of any shard of the cluster.
func (c *Config) SettingsOf(shard string) ShardSettings {
	if s, ok := c.PerShard[shard]; ok {
		return s
	}
	if s, ok := c.PerShard[""]; ok {
		return s
	}
	return ShardSettings{c.Permission, c.RetentionTime, c.RetentionBytes, c.CompactionLag, c.DiskMaxUse, c.WriteBlock}
}

// Of returns the configuration of any shard of the cluster.
func (c *Config) Of(shard string) Config {
	own, s := *c, c.SettingsOf(shard)
	own.Name, own.Permission, own.RetentionTime, own.RetentionBytes = shard, s.Permission, s.RetentionTime, s.RetentionBytes
	own.CompactionLag, own.DiskMaxUse, own.WriteBlock = s.CompactionLag, s.DiskMaxUse, s.WriteBlock
	return own
}
