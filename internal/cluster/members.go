package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

// Shared contains the settings that all nodes must agree on, by name.
type Shared map[string]string

// check returns an error that names the first difference from another node's settings.
func (s Shared) check(theirs Shared) error {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if name != neededFormat && s[name] != theirs[name] {
			return fmt.Errorf("its %s is %s, not %s: start all nodes with the same", name, theirs[name], s[name])
		}
	}
	return nil
}

// Self returns this node's member record.
func (n *Node) Self() noderecord.Member { return n.record.Load().Self }

// Member finds a node by its id.
func (n *Node) Member(id uint64) (noderecord.Member, bool) { return n.record.Load().Find(id) }

// Members returns the voters and learners whose addresses are known, sorted by address. The list is empty before [Node.Attach].
func (n *Node) Members() (members []noderecord.Member) {
	for _, id := range n.control.state().members() {
		if m, ok := n.Member(id); ok {
			members = append(members, m)
		}
	}
	slices.SortStableFunc(members, func(a, b noderecord.Member) int { return cmp.Compare(a.Address, b.Address) })
	return members
}

// IsMember reports whether this node is a member according to its own replica of the control shard.
func (n *Node) IsMember() bool { return n.control.state().has(n.Self().ID) }

// learn records what a node reports about itself, and the members in others that are still unknown.
func (n *Node) learn(m noderecord.Member, others []noderecord.Member) {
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
	for _, o := range append([]noderecord.Member{m}, others...) {
		if _, ok := r.Find(o.ID); !ok {
			r.Known = append(r.Known, o)
		}
	}
	if !slices.Equal(before, r.Known) {
		n.record.Store(&r)
	}
}

// commit changes the node's record. The disk is written first, so that other nodes never see a change that a crash undoes.
func (n *Node) commit(change func(*noderecord.Record)) error {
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
	r.Known, r.Repairs = n.record.Load().Known, n.record.Load().Repairs // with what was learnt meanwhile
	n.record.Store(&r)
	return nil
}
