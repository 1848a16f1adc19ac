package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Replicas is the number of replicas of a shard, if the cluster has that many nodes.
const Replicas = 3

// Layout is the desired placement of the shards. Nodes are named by address, so a node whose data were wiped gets its former replicas
// again. A cluster with one shard and no sites has the zero Layout. Its JSON is part of the on-disk format.
type Layout struct {
	Shards  []Shard  `json:"shards"`            // the first is the control shard, which is on all nodes
	Leaving []uint64 `json:"leaving,omitempty"` // ids of the nodes that are being removed
	Version uint64   `json:"-"`                 // of the record that it was read from

	Dropped map[string]int `json:"dropped,omitempty"` // the last epoch of each shard that was dropped; replaced, never changed

	ScaleOut bool     `json:"scaleOut,omitempty"` // the rules for large clusters apply; never cleared
	Rebuilt  []string `json:"rebuilt,omitempty"`  // the members that are down and keep no shards any more; replaced, never changed

	Sites
}

// Shard is the desired placement of one shard.
type Shard struct {
	Name      string   `json:"name"`
	Nodes     []string `json:"nodes"`              // in order
	Spare     []string `json:"spare,omitempty"`    // those of the control shard that have no vote, because it or their zone would have too many
	Preferred string   `json:"preferred"`          // the node that leads whenever it can
	Founders  []uint64 `json:"founders,omitempty"` // ids of the nodes that begin its log
	Epoch     int      `json:"epoch,omitempty"`    // how often it was founded
	Fork      int      `json:"fork,omitempty"`     // the epoch of its last recovery; replicas of earlier ones are given up
	Source    uint64   `json:"source,omitempty"`   // id of the node whose log that recovery has kept; 0: none
	Slot      int      `json:"slot,omitempty"`     // decides its port; 0: its index does

	Removal Removal `json:"removal,omitzero"`
}

// Voters returns the nodes that vote in the shard, in order.
func (s *Shard) Voters() []string { return without(s.Nodes, s.Spare...) }

// Differs reports whether next differs from l, and so has to be stored.
func (l Layout) Differs(next Layout) bool {
	return len(l.Changes(next)) > 0 || len(l.SiteChanges(next.Sites)) > 0 || !slices.Equal(l.Leaving, next.Leaving) ||
		l.ScaleOut != next.ScaleOut || !slices.Equal(l.Rebuilt, next.Rebuilt)
}

// Removal is the state of a shard that is being removed; zero for any other.
type Removal struct {
	Since    int64 `json:"since"`              // ms since 1970; from then on producers' routes lack the shard, unless Resizing is set
	Resizing bool  `json:"resizing,omitempty"` // ordered topics leave the shard first
	Closed   bool  `json:"closed,omitempty"`   // producers with old routes are refused too
	Discard  bool  `json:"discard,omitempty"`  // consumed messages do not delay the drop
}

// Begun reports whether the shard is being removed.
func (r Removal) Begun() bool { return r.Since != 0 }

// Clone returns a copy that may be changed.
func (l Layout) Clone() Layout {
	l.Shards, l.Leaving = slices.Clone(l.Shards), slices.Clone(l.Leaving)
	for i := range l.Shards {
		l.Shards[i].Nodes, l.Shards[i].Spare = slices.Clone(l.Shards[i].Nodes), slices.Clone(l.Shards[i].Spare)
	}
	return l
}

// Find returns the shard with a name, or nil.
func (l Layout) Find(name string) *Shard {
	if i := slices.IndexFunc(l.Shards, func(s Shard) bool { return s.Name == name }); i >= 0 {
		return &l.Shards[i]
	}
	return nil
}

// Names lists the shards in order.
func (l Layout) Names() (names []string) {
	for _, s := range l.Shards {
		names = append(names, s.Name)
	}
	return names
}

// KeptBy lists the shards that are on a node, besides the control shard.
func (l Layout) KeptBy(node string) (names []string) {
	for i, s := range l.Shards {
		if i > 0 && slices.Contains(s.Nodes, node) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Grow returns the layout with at least n shards; new shards are on no node yet. A new shard is named by its slot, so it takes the name of
// a dropped shard along with the port, which is all that a client with an old route addresses.
func (l Layout) Grow(first string, n int) Layout {
	for l = l.Clone(); len(l.Shards) < n; {
		i := cmp.Or(l.freeSlot(), len(l.Shards))
		for l.Find(shardName(first, i)) != nil { // an imported shard may have the name
			i++
		}
		l = l.With(shardName(first, i))
	}
	return l
}

// shardName names a shard after the first: broker-a is followed by broker-b, broker-z by broker-27, and orders by orders-2.
func shardName(first string, index int) string {
	switch stem, lettered := strings.CutSuffix(first, "-a"); {
	case index == 0:
		return first
	case lettered && 'a'+index <= 'z':
		return fmt.Sprintf("%s-%c", stem, 'a'+index)
	default:
		return fmt.Sprintf("%s-%d", stem, index+1)
	}
}

// With returns the layout with a shard of that name. If a shard of the same name was dropped, the new shard is a fork of it, so that a node
// which has missed the drop deletes its old replica.
func (l Layout) With(name string) Layout {
	if l = l.Clone(); l.Find(name) == nil {
		s := Shard{Name: name, Epoch: l.Dropped[name], Slot: l.freeSlot()}
		if s.Epoch > 0 {
			s.Fork = s.Epoch + 1
		}
		l.Shards = append(l.Shards, s)
	}
	return l
}

// FirstEpoch returns the epoch with which the present shard of a name was added. With the name it identifies the shard: lower epochs are
// those of shards that were dropped.
func (l Layout) FirstEpoch(name string) int { return l.Dropped[name] + 1 }

// Without returns the layout in which a shard is dropped.
func (l Layout) Without(name string) Layout {
	l = l.Clone()
	if s := l.Find(name); s != nil {
		dropped := map[string]int{}
		maps.Copy(dropped, l.Dropped)
		dropped[name] = s.Epoch
		for i := slices.Index(l.Names(), name) + 1; i < len(l.Shards); i++ {
			l.Shards[i].Slot = l.slot(i)
		}
		l.Dropped, l.Shards = dropped, slices.DeleteFunc(l.Shards, func(s Shard) bool { return s.Name == name })
	}
	return l
}

// Changes describes how next differs from l, with one line for each changed shard.
func (l Layout) Changes(next Layout) (lines []string) {
	for i, s := range next.Shards {
		switch old, nodes := l.Find(s.Name), strings.Join(s.Nodes, ", "); {
		case old == nil && i == 0:
		case old == nil:
			lines = append(lines, fmt.Sprintf("%s: new on %s; led by %s", s.Name, nodes, s.Preferred))
		case old.Fork != s.Fork && s.Source != 0:
			lines = append(lines, fmt.Sprintf("%s: recovered, on %s", s.Name, nodes))
		case old.Epoch != s.Epoch:
			lines = append(lines, fmt.Sprintf("%s: no node has its messages any more, so it begins empty on %s", s.Name, nodes))
		case !slices.Equal(old.Nodes, s.Nodes):
			lines = append(lines, fmt.Sprintf("%s: on %s instead of %s; led by %s", s.Name, nodes, strings.Join(old.Nodes, ", "), s.Preferred))
		case !slices.Equal(old.Voters(), s.Voters()):
			lines = append(lines, fmt.Sprintf("%s: %s vote; led by %s", s.Name, strings.Join(s.Voters(), ", "), s.Preferred))
		case old.Preferred != s.Preferred:
			lines = append(lines, fmt.Sprintf("%s: led by %s instead of %s", s.Name, s.Preferred, old.Preferred))
		}
	}
	for _, s := range l.Shards {
		if next.Find(s.Name) == nil {
			lines = append(lines, s.Name+": dropped")
		}
	}
	return lines
}
