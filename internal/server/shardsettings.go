package server

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// shardSettings are the settings that a request to one broker changes for that shard only: see config.ShardSettings.
var shardSettings = []string{"broker-permission", "compaction-lag", "disk-max-use", "retention-bytes", "retention-time"}

// overrides are the values that administrators have set over the network, by the name of a setting. Those of a single shard are stored as
// SETTING@SHARD, which is part of the on-disk format. There the value daemon.Unset exempts the shard from the cluster's override.
type overrides map[string]daemon.Override

func shardKey(setting, shardName string) string { return setting + "@" + shardName }

// parseShardKey returns an empty shard for a key of the whole cluster.
func parseShardKey(key string) (setting, shardName string) {
	if setting, shardName, ok := strings.Cut(key, "@"); ok && slices.Contains(shardSettings, setting) {
		return setting, shardName
	}
	return key, ""
}

// of returns the overrides that apply to a shard; for "", those of the whole cluster.
func (all overrides) of(shardName string) overrides {
	own := maps.Clone(all)
	maps.DeleteFunc(own, func(key string, _ daemon.Override) bool { _, on := parseShardKey(key); return on != "" })
	for _, setting := range shardSettings {
		if o, ok := all[shardKey(setting, shardName)]; ok && o.Value == daemon.Unset {
			delete(own, setting)
		} else if ok {
			own[setting] = o
		}
	}
	return own
}

// shards names the shards that have overrides of their own.
func (all overrides) shards() (names []string) {
	for key := range all {
		if _, on := parseShardKey(key); on != "" && !slices.Contains(names, on) {
			names = append(names, on)
		}
	}
	return names
}

// value returns the override of a setting on a shard, or daemon.Unset.
func (all overrides) value(setting, shardName string) string {
	return cmp.Or(all.of(shardName)[setting].Value, daemon.Unset)
}

// with returns the overrides after a change for one shard, or for all if only is empty. A value that all shards have becomes the cluster's.
func (all overrides) with(now daemon.State, values map[string]string, actor, only string, shards []string) (overrides, error) {
	trial := overlaid(now, all.of(only))
	if err := trial.Set(values, actor); err != nil {
		return nil, err
	}
	next, common := maps.Clone(all), maps.Clone(values)
	for _, setting := range shardSettings {
		value, changes := values[setting]
		if !changes {
			continue
		}
		if only == "" || !slices.ContainsFunc(shards, func(other string) bool { return other != only && all.value(setting, other) != value }) {
			maps.DeleteFunc(next, func(key string, _ daemon.Override) bool {
				name, on := parseShardKey(key)
				return name == setting && on != ""
			})
			continue
		}
		delete(common, setting)
		o := trial.Current().Overrides[setting]
		o.Value = value
		next[shardKey(setting, only)] = o
		if value == all.value(setting, "") {
			delete(next, shardKey(setting, only))
		}
	}
	trial = overlaid(now, all.of(""))
	if err := trial.Set(common, actor); err != nil {
		return nil, err
	}
	maps.DeleteFunc(next, func(key string, _ daemon.Override) bool { _, on := parseShardKey(key); return on == "" })
	maps.Copy(next, trial.Current().Overrides)
	return next, nil
}

// overlaid returns the configuration of a state with other overrides. It affects nothing.
func overlaid(s daemon.State, o overrides) *daemon.Reload {
	r := daemon.NewReload(s.Configured, s.Origins, nil, slog.New(slog.DiscardHandler))
	r.Restore(o)
	return r
}

// appliedOverrides returns the overrides of the cluster's log that are in force.
func (n *Server) appliedOverrides() overrides {
	if all := n.replica.applied.Load(); all != nil {
		return *all
	}
	return nil
}

// stateOf returns the settings of a shard, given those of the cluster.
func (n *Server) stateOf(s daemon.State, shardName string) daemon.State {
	if all := n.appliedOverrides(); slices.Contains(all.shards(), shardName) {
		return overlaid(s, all.of(shardName)).Current()
	}
	return s
}

// configure gives the brokers of all shards their configuration.
func (n *Server) configure(s daemon.State) {
	c := n.config(s.Settings)
	if differing := n.appliedOverrides().shards(); len(differing) > 0 {
		perShard := map[string]config.ShardSettings{"": c.SettingsOf("")}
		for _, name := range differing {
			own := n.config(n.stateOf(s, name).Settings)
			perShard[name] = own.SettingsOf(name)
		}
		c.PerShard = perShard
	}
	n.applyRestrictions(&c)
	n.broker.Configure(c.Of(c.Name))
	n.host.Configure()
	n.allTopicsChanged()
}

// setOnShard changes settings for a request that names one of several shards. remark tells the caller which changes apply to all shards.
func (n *Server) setOnShard(ctx context.Context, only string, given map[string]string, by *broker.Caller) (remark string, err error) {
	changes, discard := withoutDiscard(given)
	before := n.settingsOf(only).Settings
	values, err := daemon.CheckLive(changes, before)
	if err == nil {
		err = n.prepare(ctx, values)
	}
	if err != nil {
		return "", invalidSettings(err)
	}
	common := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(name string) bool { return slices.Contains(shardSettings, name) })
	if len(common) > 0 {
		remark = "the change of " + strings.Join(common, ", ") + " applies to all shards; only " + strings.Join(shardSettings, ", ") + " can differ between them"
	}
	if len(common) == len(values) {
		return remark, n.set(ctx, given, by)
	}
	ctx, cancel := n.broker.Audit.WithGracePeriod(ctx)
	defer cancel()
	if err := n.guardRetention(ctx, by, values, only, discard, func() error { return n.overrideShards(ctx, values, by.Actor(), only) }); err != nil {
		return "", invalidSettings(err)
	}
	after := n.settingsOf(only).Settings
	for _, name := range slices.Sorted(maps.Keys(values)) {
		change := audit.Change{Action: "update", Kind: "setting", Name: name, Before: audited(before, name), After: audited(after, name)}
		if !slices.Contains(common, name) {
			change.Name = shardKey(name, only)
		}
		n.broker.Audit.RecordCompleted(ctx, by, change)
	}
	n.auditSettings(ctx, changes, by, "shard", only)
	return remark, nil
}

// overrideShards is override for one shard of a cluster, or for all if only is empty. Nothing is in force before it is in the log.
func (n *Server) overrideShards(ctx context.Context, values map[string]string, actor, only string) error {
	select {
	case n.storing <- struct{}{}:
		defer func() { <-n.storing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	next, err := n.storedOverrides().with(n.opts.Reload.Current(), values, actor, only, n.Shards())
	if err == nil && len(next.shards()) > 0 {
		err = n.broker.RequireFormat(ctx, entry.FormatShardTopics)
	}
	if err != nil {
		return err
	}
	if err := n.broker.StoreOverrides(ctx, next.list()); err != nil {
		return refusal.Of(err)
	}
	n.followOverrides()
	return nil
}

func (all overrides) list() (list []entry.Override) {
	for name, o := range all {
		list = append(list, entry.Override{Name: name, Value: o.Value, Replaces: o.Replaces, Actor: o.Actor, Time: o.Time})
	}
	return list
}
