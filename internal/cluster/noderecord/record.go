package noderecord

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/takeover"
)

// Member is a node of the cluster.
type Member struct {
	ID        uint64 `json:"id"`                  // of its replica; random
	Address   string `json:"address"`             // as in --join; it never changes
	Advertise string `json:"advertise,omitempty"` // what clients are told instead
	Learner   bool   `json:"learner,omitempty"`   // it copies every shard, and never votes
	Format    int    `json:"format,omitempty"`    // the newest data format that its release reads
	Zone      string `json:"zone,omitempty"`      // as it was last started
	Region    string `json:"region,omitempty"`    // likewise; only the nodes of the active region vote
}

// Record is what a node keeps on its disk. See docs/formats/README.md.
type Record struct {
	Self         Member   `json:"self"`
	Cluster      string   `json:"cluster,omitempty"`  // random; empty until the node belongs to one
	Founders     []uint64 `json:"founders,omitempty"` // the first voters
	SegmentBytes int64    `json:"segmentBytes,omitempty"`
	Opened       bool     `json:"opened,omitempty"`   // the shard's folder was made
	Admitted     bool     `json:"admitted,omitempty"` // the node has been a voter or a permanent learner: it never asks for that again
	Known        []Member `json:"known,omitempty"`    // all that it has heard of; the log says which of them are members

	Promoted bool     `json:"promoted,omitempty"` // it is a permanent learner on its way to a vote
	Former   []string `json:"former,omitempty"`   // the clusters that this one was recovered from
	Fenced   bool     `json:"fenced,omitempty"`   // another cluster was recovered from this one

	Pending   *takeover.Pending   `json:"pending,omitempty"`   // replaced, never changed
	Takeovers []takeover.Takeover `json:"takeovers,omitempty"` // that have led to this cluster, oldest first; likewise

	FirstShards int                    `json:"firstShards,omitempty"` // how many the cluster was founded with, if several
	FirstFormat int                    `json:"firstFormat,omitempty"` // the newest data format that all its founders read, if they had no data
	Shards      map[string]ShardRecord `json:"shards,omitempty"`      // all but the control shard; replaced, never changed

	Rejoin *Rejoin `json:"rejoin,omitempty"` // until the node belongs to a cluster again

	Restored map[string]time.Time `json:"restored,omitempty"` // end of each restored log, until its loss is recorded; never changed in place

	Losses []Loss `json:"losses,omitempty"` // of all shards, oldest first; replaced, never changed

	Repairs Repairs `json:"repairs,omitempty"` // of this node
}

// ShardRecord is a node's record of one shard: the shard's port on the node, and which replica the node has. For a protocol's dedicated port,
// only Port and Advertise are set.
type ShardRecord struct {
	Port      int    `json:"port"`                // 0 if the node has closed it
	Advertise string `json:"advertise,omitempty"` // what clients are told instead
	Held      bool   `json:"held,omitempty"`      // the node has a replica, in the folder named after the shard
	Epoch     int    `json:"epoch,omitempty"`     // the shard's epoch when the node last had or began to copy a replica
	Fork      int    `json:"fork,omitempty"`      // the fork of the shard to which the replica belongs
}

// Find returns the node that has an id. For an unknown one, only the id is set.
func (r *Record) Find(id uint64) (Member, bool) {
	if id == r.Self.ID {
		return r.Self, true
	}
	if i := slices.IndexFunc(r.Known, func(m Member) bool { return m.ID == id }); i >= 0 {
		return r.Known[i], true
	}
	return Member{ID: id}, false
}

// Without returns a copy of ids without the nodes at an address.
func (r *Record) Without(ids []uint64, address string) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool {
		m, _ := r.Find(id)
		return m.Address == address
	})
}

// StaysLearner reports whether the node is a permanent learner that was not promoted.
func (r *Record) StaysLearner() bool { return r.Self.Learner && !r.Promoted }

// Secede turns the record into that of the sole founder of a new cluster. hasReplica tells which shards the node has. The forks are kept
// for a later salvage.
func (r *Record) Secede(hasReplica map[string]bool, forks ...takeover.Fork) {
	t := takeover.Takeover{From: r.Cluster, Time: time.Now().UTC(), Nodes: []takeover.Node{{ID: r.Self.ID, Address: r.Self.Address}}, Forks: forks, Complete: true}
	for _, m := range r.Known {
		t.GivenUp = append(t.GivenUp, m.Address)
	}
	if r.Pending != nil {
		t.From = r.Pending.From
	}
	r.Takeovers, r.Pending = append(r.Takeovers, t), nil
	r.Former, r.Cluster, r.Founders, r.Known = append(r.Former, r.Cluster), rand.Text(), []uint64{r.Self.ID}, nil
	r.Self.Learner, r.Promoted, r.Fenced = false, false, false
	for name, h := range r.Shards {
		h.Held = hasReplica[name]
		r.Shards[name] = h
	}
}

// Rejoin is what a node still knows of its cluster after its data were quarantined. Such a node never founds a cluster.
type Rejoin struct {
	Cluster   string   `json:"cluster,omitempty"` // empty if the record was damaged
	Fenced    bool     `json:"fenced,omitempty"`  // that cluster was given up
	Addresses []string `json:"addresses,omitempty"`
}

// Accepts reports whether the node may join the other node's cluster, which must be its former cluster or a successor of that cluster.
func (j *Rejoin) Accepts(other *Record) bool {
	return other.Cluster != "" && (j.Cluster == "" || other.Cluster == j.Cluster && !j.Fenced || slices.Contains(other.Former, j.Cluster))
}

// Rejoining returns the record with which the node joins its cluster as a new member.
func (r *Record) Rejoining() Record {
	j := &Rejoin{Cluster: r.Cluster, Fenced: r.Fenced}
	if r.Pending != nil { // the other survivors may go on without it, under another ID
		j.Cluster, j.Fenced = r.Pending.From, true
	}
	for _, m := range r.Known {
		j.Addresses = append(j.Addresses, m.Address)
	}
	slices.Sort(j.Addresses)
	j.Addresses = slices.Compact(j.Addresses)
	return Record{Rejoin: j}
}
