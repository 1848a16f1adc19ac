package server

import (
	"context"
	"maps"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// withoutDiscard separates [manage.DiscardKey] from the changes of settings.
func withoutDiscard(changes map[string]string) (_ map[string]string, discard bool) {
	changes, discard = maps.Clone(changes), changes[manage.DiscardKey] == "true"
	delete(changes, manage.DiscardKey)
	return changes, discard
}

// retentionChanges returns what checked values do to the retention of each shard. only names the shard that gets the values which can differ.
func (n *Server) retentionChanges(values map[string]string, only string) map[string]manage.RetentionChange {
	retention := func(s daemon.Settings) manage.Retention {
		return manage.Retention{Time: s.RetentionTime, Absence: s.GroupAbsenceTime, Bytes: s.RetentionBytes, DeleteUnconsumed: s.RetentionUnconsumed == daemon.DeleteUnconsumed}
	}
	changes := map[string]manage.RetentionChange{}
	for _, shard := range n.router.Shards() {
		now, own := n.settingsOf(shard), maps.Clone(values)
		if only != "" && only != shard {
			for _, name := range shardSettings {
				delete(own, name)
			}
		}
		changes[shard] = manage.RetentionChange{Old: retention(now.Settings), New: retention(now.After(own))}
	}
	return changes
}

// planRetention implements [manage.Options.Retention].
func (n *Server) planRetention(changes map[string]string) (map[string]manage.RetentionChange, error) {
	values, err := daemon.CheckLive(changes, n.settings().Settings)
	if err != nil {
		return nil, invalidSettings(err)
	}
	return n.retentionChanges(values, ""), nil
}

// guardRetention runs a change of settings unless it would delete awaited messages.
func (n *Server) guardRetention(ctx context.Context, by *broker.Caller, values map[string]string, only string, discard bool, change func() error) error {
	return n.manage.GuardRetention(ctx, by, n.retentionChanges(values, only), discard, change)
}
