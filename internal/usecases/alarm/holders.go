package alarm

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// addHolder adds up what somebody holds of a topic in several shards.
func addHolder(sums []sample.Holder, h sample.Holder) []sample.Holder {
	i := slices.IndexFunc(sums, func(o sample.Holder) bool { return o.Topic == h.Topic && o.Kind == h.Kind && o.Name == h.Name })
	if i < 0 {
		return append(sums, h)
	}
	sum := &sums[i]
	sum.Messages, sum.Bytes, sum.Lapsed = sum.Messages+h.Messages, sum.Bytes+h.Bytes, sum.Lapsed || h.Lapsed
	sum.Absent, sum.AbsenceUse = max(sum.Absent, h.Absent), max(sum.AbsenceUse, h.AbsenceUse)
	return sums
}

// holding checks what retention leaves, deletes early and refuses. Only a shard's leader knows that.
func (fs *findings) holding(replicas []sample.Replica) {
	var absent []sample.Holder
	largest := map[string]sample.Holder{} // by shard
	for i := range replicas {
		r := &replicas[i]
		if !r.Leads {
			continue
		}
		for _, h := range r.Holding.Absent {
			absent = addHolder(absent, h)
		}
		largest[r.Shard] = r.Holding.Largest
		fs.check(EarlyDeletion, r.Shard, oneIf(r.Holding.Early != "")).say("Shard %s deletes messages before retention-time: %s", r.Shard, r.Holding.Early)
		fs.check(AbandonedTransactions, r.Shard, float64(r.Holding.Abandoned)).say("Shard %s has %d abandoned transactions", r.Shard, r.Holding.Abandoned)
		fs.check(UndeliveredTimers, r.Shard, float64(r.Holding.Undelivered)).say("Shard %s has %d delayed messages that were not delivered", r.Shard, r.Holding.Undelivered)
		fs.check(DiskShort, r.Shard, float64(r.Holding.Refused)).say("Shard %s refuses sends to %d topics: %s", r.Shard, r.Holding.Refused, r.Holding.Refusal)
	}
	fs.absent(absent)
	fs.disks(replicas, largest)
}

func (fs *findings) absent(groups []sample.Holder) {
	for _, h := range groups {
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
}

// disks names the largest holder among the shards on each node's disk.
func (fs *findings) disks(replicas []sample.Replica, ofShards map[string]sample.Holder) {
	ofNodes := map[string][]sample.Holder{}
	for i := range replicas {
		r := &replicas[i]
		ofNodes[r.Node] = addHolder(ofNodes[r.Node], ofShards[r.Shard])
	}
	for i := range replicas {
		r := &replicas[i]
		f := fs.check(Disk, r.Node, 100*r.DiskUse)
		if h := slices.MinFunc(ofNodes[r.Node], sample.CompareHolders); h.Bytes >= 1<<20 {
			f.say("The disk of node %s is %.1f %% full, with %d MiB free. The largest holder has %d MiB of topic %s: %s %s",
				r.Node, 100*r.DiskUse, r.DiskFree>>20, h.Bytes>>20, names.ShownTopic(h.Topic), h.Kind, names.ShownGroup(h.Name))
		} else {
			f.say("The disk of node %s is %.1f %% full, with %d MiB free", r.Node, 100*r.DiskUse, r.DiskFree>>20)
		}
	}
}
