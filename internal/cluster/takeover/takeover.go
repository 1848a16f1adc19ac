package takeover

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Takeover records how the surviving nodes of a cluster have formed its successor.
type Takeover struct {
	From    string    `json:"from" doc:"The ID of the cluster that was given up."`
	Time    time.Time `json:"time"`
	By      string    `json:"by,omitempty" doc:"The user or the address that has started it."`
	Nodes   []Node    `json:"nodes" doc:"The survivors."`
	GivenUp []string  `json:"givenUp,omitempty" doc:"The addresses of the other members."`
	Forks   []Fork    `json:"forks,omitempty" doc:"One for each shard that a survivor had."`

	Complete bool                `json:"complete,omitempty" doc:"All shards have had a leader since."`
	Adopted  []string            `json:"adopted,omitempty" doc:"Topics that only other shards than the control shard had; 100 at most."`
	Fenced   []string            `json:"fenced,omitempty" doc:"The nodes that were given up, have come back in reach, and have stopped."`
	Rejoined []string            `json:"rejoined,omitempty" doc:"Those of their addresses at which this cluster has members."`
	Salvaged map[string]Salvaged `json:"salvaged,omitempty" doc:"By shard; SHARD@EPOCH for a log that the former cluster has begun behind the fork."`
}

// Node is a surviving node that takes part in a takeover.
type Node struct {
	ID      uint64 `json:"id"`
	Address string `json:"address"`
}

// Entry identifies an entry in a shard's log.
type Entry struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Compare orders entries as Raft orders logs. All that a cluster has committed after an entry compares higher, on each of its replicas.
func (e Entry) Compare(o Entry) int {
	return cmp.Or(cmp.Compare(e.Term, o.Term), cmp.Compare(e.Index, o.Index))
}

// End is where a replica's log ends.
type End struct {
	Entry
	Start     int64     `json:"start" doc:"The position of the last entry."`
	Position  int64     `json:"position" doc:"Where that entry ends."`
	Written   time.Time `json:"written,omitzero"`
	Committed time.Time `json:"committed,omitzero" doc:"When the last entry was written that is known to be committed, if other entries follow it."`
	Changed   uint64    `json:"changed,omitempty" doc:"The index of the last change of members."`
	Recovery  int       `json:"recovery,omitempty" doc:"The epoch of the shard's last recovery."`
	Epoch     int       `json:"epoch,omitempty" doc:"How often the shard was founded or recovered."`
}

// Fork is the last entry of a shard that both clusters have.
type Fork struct {
	Shard  string `json:"shard"`
	Source string `json:"source" doc:"The node whose log was kept."`
	End
	Voters []uint64 `json:"voters" doc:"The survivors that have kept their replicas."`
}

// LogName names a log that the former cluster has begun behind the fork for a shard. It has nothing in common with the shard's earlier log.
func LogName(shard string, epoch int) string { return fmt.Sprintf("%s@%d", shard, epoch) }

// ShardOf undoes [LogName]. Any other log has the name of its shard.
func ShardOf(log string) string {
	shard, _, _ := strings.Cut(log, "@")
	return shard
}

// Salvaged says how far the old cluster's part of a shard has been sent again.
type Salvaged struct {
	Entry
	Record   int       `json:"record" doc:"The number of the last message in that entry."`
	Messages int64     `json:"messages"`
	Time     time.Time `json:"time,omitzero"`
}

// After reports whether a salvage has come further than another one.
func (s Salvaged) After(o Salvaged) bool {
	return cmp.Or(s.Compare(o.Entry), cmp.Compare(s.Record, o.Record)) > 0
}

// Pending is a takeover that a node has entered and not applied to its replicas yet.
type Pending struct {
	Takeover
	Open map[string]int64 `json:"open"`           // the replicas that ran, with the positions that they had applied
	Ends map[string]End   `json:"ends,omitempty"` // of those, once they are closed
}

// Includes reports whether a node is one of the survivors.
func (t *Takeover) Includes(id uint64) bool {
	return slices.ContainsFunc(t.Nodes, func(n Node) bool { return n.ID == id })
}

// Addresses returns the addresses of the survivors.
func (t *Takeover) Addresses() (list []string) {
	for _, n := range t.Nodes {
		list = append(list, n.Address)
	}
	return list
}

// Fork returns the point at which a shard's history forked. If no survivor had the shard, that point is before the first entry.
func (t *Takeover) Fork(shard string) Fork {
	if i := slices.IndexFunc(t.Forks, func(f Fork) bool { return f.Shard == shard }); i >= 0 {
		return t.Forks[i]
	}
	return Fork{Shard: shard}
}

// ClusterID returns the ID of the cluster that follows another one. It is not random, so two operators who start the same takeover agree.
func (t *Takeover) ClusterID(former string) string {
	sum := sha256.Sum256(fmt.Append(nil, former, t.Nodes))
	return base32.StdEncoding.EncodeToString(sum[:])[:26]
}

// Plan chooses the most complete log of each shard. ends has those of each survivor, in the order of Nodes.
func (t *Takeover) Plan(ends []map[string]End) (forks []Fork) {
	best := map[string]Fork{}
	for i, own := range ends {
		for shard, end := range own {
			if f, ok := best[shard]; !ok || cmp.Or(cmp.Compare(end.Recovery, f.Recovery), end.Compare(f.Entry)) > 0 {
				best[shard] = Fork{Shard: shard, Source: t.Nodes[i].Address, End: end}
			}
		}
	}
	for _, shard := range slices.Sorted(maps.Keys(best)) {
		f := best[shard]
		for i, own := range ends {
			if end, ok := own[shard]; ok && end.leadsTo(f.End) {
				f.Voters = append(f.Voters, t.Nodes[i].ID)
			}
		}
		slices.Sort(f.Voters)
		forks = append(forks, f)
	}
	return forks
}

// leadsTo reports whether a replica can catch up with a longer log as a voter of the new cluster. With the same last term its log is a
// prefix of the other. What it lacks must have no change of members, which would be one of the old cluster.
func (e End) leadsTo(best End) bool {
	return e.Recovery == best.Recovery && e.Term == best.Term && e.Index >= best.Changed
}

// Merge lists the takeovers of a node's record and those of the control shard, which know more, oldest first.
func Merge(own, stored []Takeover) []Takeover {
	all := slices.Clone(stored)
	for _, t := range own {
		if !slices.ContainsFunc(stored, func(s Takeover) bool { return s.From == t.From }) {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b Takeover) int { return a.Time.Compare(b.Time) })
	return all
}
