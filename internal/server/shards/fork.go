package shards

import (
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// enterFork brings the shard's folder into a recovery that the layout has and this node has not followed yet. The source becomes the only voter; any
// other replica is set aside, or deleted if its shard was dropped. It can be repeated after a crash. REQUIRES: the replica is closed.
func (u *unit) enterFork(place *placement.Shard) error {
	node, o := u.opts.Node, u.opts.Broker(u.name).Shard
	held := node.Holding(u.name)
	if held.Fork >= place.Fork {
		return nil
	}
	held.Fork = place.Fork
	if place.Source == node.Self().ID {
		if err := shard.Secede(o); err != nil {
			return err
		}
		held.Epoch = place.Fork
		u.log.Warn("the shard is recovered from this replica")
		return node.Hold(u.name, held)
	}
	if last, ok := Layout(u.opts.Control).Dropped[u.name]; ok && held.Epoch <= last { // the shard was dropped and added again
		if err := shard.Erase(o); err != nil {
			return err
		}
	}
	folder, err := shard.Abandon(o, place.Fork)
	if err != nil {
		return err
	}
	if folder != "" {
		u.log.Warn("the shard was recovered without this replica, which is set aside: delete the folder when its messages are not needed", "folder", folder)
	}
	held.Held = false
	return node.Hold(u.name, held)
}
