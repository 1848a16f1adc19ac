package config

import "time"

// ShardSettings are the settings that may differ between the shards of a cluster. All that delete messages are among them.
type ShardSettings struct {
	Permission     int32
	RetentionTime  time.Duration
	RetentionBytes int64
	CompactionLag  time.Duration
	DiskMaxUse     float64
}

// SettingsOf returns the settings of any shard of the cluster.
func (c *Config) SettingsOf(shard string) ShardSettings {
	if s, ok := c.PerShard[shard]; ok {
		return s
	}
	if s, ok := c.PerShard[""]; ok {
		return s
	}
	return ShardSettings{c.Permission, c.RetentionTime, c.RetentionBytes, c.CompactionLag, c.DiskMaxUse}
}

// Of returns the configuration of any shard of the cluster.
func (c *Config) Of(shard string) Config {
	own, s := *c, c.SettingsOf(shard)
	own.Name, own.Permission, own.RetentionTime, own.RetentionBytes = shard, s.Permission, s.RetentionTime, s.RetentionBytes
	own.CompactionLag, own.DiskMaxUse = s.CompactionLag, s.DiskMaxUse
	return own
}
