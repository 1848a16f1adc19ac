package alarm

import (
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// holding checks what retention leaves, deletes early and refuses in a shard.
func (fs *findings) holding(r *sample.Replica) {
	for i := range r.Holding.Absent {
		h := &r.Holding.Absent[i]
		group, _, _ := store.SplitMember(h.Name)
		f := fs.check(GroupAbsent, group, 100*h.AbsenceUse)
		if f == nil {
			continue
		}
		f.topic, f.owner = h.Topic, fs.owner("group", group)
		name, topic, absent := names.ShownGroup(h.Name), names.ShownTopic(h.Topic), h.Absent.Round(time.Second)
		if h.Lapsed {
			f.say("Group %s has been absent from topic %s for %v, and retention no longer waits for it", name, topic, absent)
		} else {
			f.say("Group %s has been absent from topic %s for %v, and holds %d messages", name, topic, absent, h.Messages)
		}
	}
	fs.check(EarlyDeletion, r.Shard, oneIf(r.Holding.Early != "")).say("Shard %s deletes messages before retention-time: %s", r.Shard, r.Holding.Early)
	fs.check(DiskShort, r.Shard, float64(r.Holding.Refused)).say("Shard %s refuses sends to %d topics: %s", r.Shard, r.Holding.Refused, r.Holding.Refusal)
}

// disks names the largest holder among the shards on each node's disk. Only a shard's leader knows its holders.
func (fs *findings) disks(replicas []sample.Replica) {
	ofShards, ofNodes := map[string]sample.Holder{}, map[string]sample.Holder{}
	for i := range replicas {
		if r := &replicas[i]; r.Leads {
			ofShards[r.Shard] = r.Holding.Largest
		}
	}
	for i := range replicas {
		if r := &replicas[i]; ofShards[r.Shard].Bytes > ofNodes[r.Node].Bytes {
			ofNodes[r.Node] = ofShards[r.Shard]
		}
	}
	for i := range replicas {
		r := &replicas[i]
		f := fs.check(Disk, r.Node, 100*r.DiskUse)
		if h := ofNodes[r.Node]; h.Bytes >= 1<<20 {
			f.say("The disk of node %s is %.1f %% full, with %d MiB free. The largest holder has %d MiB of topic %s: %s %s",
				r.Node, 100*r.DiskUse, r.DiskFree>>20, h.Bytes>>20, names.ShownTopic(h.Topic), h.Kind, names.ShownGroup(h.Name))
		} else {
			f.say("The disk of node %s is %.1f %% full, with %d MiB free", r.Node, 100*r.DiskUse, r.DiskFree>>20)
		}
	}
}
