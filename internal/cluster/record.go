package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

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
	Region    string `json:"region,omitempty"`    // likewise; see [Node.ActiveRegion]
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

	FirstShards int                `json:"firstShards,omitempty"` // how many the cluster was founded with, if several
	Shards      map[string]Holding `json:"shards,omitempty"`      // all but the control shard; replaced, never changed

	Losses []Loss `json:"losses,omitempty"` // of all shards, oldest first; replaced, never changed
}

// Holding is what a node has of a shard.
type Holding struct {
	Port      int    `json:"port"`
	Advertise string `json:"advertise,omitempty"` // what clients are told instead
	Held      bool   `json:"held,omitempty"`      // it has a replica, in the folder of the shard's name
	Epoch     int    `json:"epoch,omitempty"`     // of the shard when it last had one, or began to copy it
	Fork      int    `json:"fork,omitempty"`      // of the shard, to which the replica belongs
}

func (r *Record) find(id uint64) (Member, bool) {
	if id == r.Self.ID {
		return r.Self, true
	}
	if i := slices.IndexFunc(r.Known, func(m Member) bool { return m.ID == id }); i >= 0 {
		return r.Known[i], true
	}
	return Member{ID: id}, false
}

// Shared are the settings that all nodes must agree on, by name.
type Shared map[string]string

// check says how those of another node differ.
func (s Shared) check(theirs Shared) error {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if name != neededFormat && s[name] != theirs[name] {
			return fmt.Errorf("its %s is %s, not %s: start all nodes with the same", name, theirs[name], s[name])
		}
	}
	return nil
}

// Self is this node.
func (n *Node) Self() Member { return n.record.Load().Self }

// Member finds a node by its id.
func (n *Node) Member(id uint64) (Member, bool) { return n.record.Load().find(id) }

// Members are the voters and learners whose addresses are known, in the order of those. There are none before [Node.Attach].
func (n *Node) Members() (members []Member) {
	for _, id := range n.control.state().members() {
		if m, ok := n.Member(id); ok {
			members = append(members, m)
		}
	}
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(a.Address, b.Address) })
	return members
}

// learn notes what a node says of itself and, if they are new, of others.
func (n *Node) learn(m Member, others []Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := *n.record.Load()
	before := r.Known
	r.Known = slices.Clone(before)
	for i, k := range r.Known {
		if k.ID == m.ID && k.Address == m.Address {
			r.Known[i] = m
		}
	}
	for _, o := range append([]Member{m}, others...) {
		if _, ok := r.find(o.ID); !ok {
			r.Known = append(r.Known, o)
		}
	}
	if !slices.Equal(before, r.Known) {
		n.record.Store(&r)
	}
}

// commit changes the record: on the disk first, so that other nodes hear nothing that a crash takes back.
func (n *Node) commit(change func(*Record)) error {
	n.saving.Lock()
	defer n.saving.Unlock()
	r := *n.record.Load()
	change(&r)
	if !reflect.DeepEqual(r, n.saved) {
		if err := n.opts.Save(r); err != nil {
			return err
		}
		n.saved = r
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	r.Known = n.record.Load().Known // with what was learnt meanwhile
	n.record.Store(&r)
	return nil
}
