package shards

import (
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// enterFork brings the shard's folder into a recovery that the layout has and this node has not followed yet. The source becomes the only
// voter; any other replica is quarantined, or deleted if its shard was dropped. enterFork can be repeated after a crash. REQUIRES: the
// replica is closed.
func (u *unit) enterFork(desired *placement.Shard) error {
	node, o := u.opts.Node, u.opts.Broker(u.name).Shard
	recorded := node.ShardRecord(u.name)
	if recorded.Fork >= desired.Fork {
		return nil
	}
	recorded.Fork = desired.Fork
	if desired.Source == node.Self().ID {
		if err := shard.Secede(o); err != nil {
			return err
		}
		recorded.Epoch = desired.Fork
		u.log.Warn("the shard is recovered from this replica")
		return node.SaveShardRecord(u.name, recorded)
	}
	if last, ok := Layout(u.opts.Control).Dropped[u.name]; ok && recorded.Epoch <= last { // the shard was dropped and added again
		if err := shard.Erase(o); err != nil {
			return err
		}
	}
	folder, err := shard.Abandon(o, desired.Fork)
	if err != nil {
		return err
	}
	if folder != "" {
		u.log.Warn("the shard was recovered without this replica, which is set aside: delete the folder when its messages are not needed", "folder", folder)
	}
	recorded.Held = false
	return node.SaveShardRecord(u.name, recorded)
}
