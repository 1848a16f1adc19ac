package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Sites contains the regions and zones of a layout. Its slices and maps are replaced, never changed in place.
type Sites struct {
	Region  string            `json:"region,omitempty"`  // the active one, whose nodes vote and lead
	Standby []string          `json:"standby,omitempty"` // the nodes of other regions, in order: each keeps every shard, and has no vote
	Zones   map[string]string `json:"zones,omitempty"`   // of the nodes that shards are placed on; empty until all of those have had one
}

// HasSites reports whether regions or zones are in use.
func (s Sites) HasSites() bool { return s.Region != "" || len(s.Zones) > 0 }

// IsStandby reports whether the node at an address belongs to a standby region.
func (s Sites) IsStandby(node string) bool { return slices.Contains(s.Standby, node) }

// Member is a member of the control shard.
type Member struct {
	Address, Zone, Region string

	Votes   bool
	Learner bool // it has asked for no vote
	Leaving bool
}

// lists reports whether the layout has given a node a role.
func (l Layout) lists(node string) bool {
	return l.IsStandby(node) || len(l.Shards) > 0 && (slices.Contains(l.Shards[0].Nodes, node) || slices.Contains(l.Shards[0].Spare, node))
}

// ActiveRegion returns the layout's region while that has a member. Otherwise, as in a new or a recovered cluster, it is the region that
// all voters have.
func (l Layout) ActiveRegion(members []Member) string {
	var regions []string
	for _, m := range members {
		if l.Region != "" && m.Region == l.Region && (m.Votes || l.lists(m.Address)) {
			return l.Region
		}
		if m.Votes {
			regions = append(regions, m.Region)
		}
	}
	if regions = slices.Compact(regions); len(regions) == 1 && regions[0] != "" {
		return regions[0]
	}
	return l.Region
}

// Arrange returns the layout with the zones and regions of the members, and the nodes that may get replicas, in order. The caller must
// still balance the shards. A changed setting never takes a vote away: only SwitchTo does.
func (l Layout) Arrange(members []Member) (next Layout, hosts []string) {
	next = l.Clone()
	next.Sites = Sites{Region: l.ActiveRegion(members)}
	zones, named := map[string]string{}, true
	for _, m := range members {
		newcomer := m.Region != "" && !m.Votes && !l.lists(m.Address)
		_, seen := zones[m.Address] // an emptied node is a member twice until it has caught up
		switch {
		case next.Region != "" && m.Region != next.Region && (newcomer || l.IsStandby(m.Address)):
			next.Standby = append(next.Standby, m.Address)
		case !seen && !m.Leaving && !slices.Contains(l.Rebuilt, m.Address) && (m.Votes || l.AssignsVotes() && !m.Learner && l.lists(m.Address)):
			zones[m.Address], named = m.Zone, named && m.Zone != ""
		}
	}
	next.Standby = slices.Compact(slices.Sorted(slices.Values(next.Standby)))
	if len(zones) > 0 && (named || len(l.Zones) > 0) {
		next.Zones = zones
	}
	if len(next.Shards) > 0 {
		gone := func(node string) bool {
			return next.IsStandby(node) || !slices.ContainsFunc(members, func(m Member) bool { return m.Address == node })
		}
		next.Shards[0].Spare = slices.DeleteFunc(next.Shards[0].Spare, gone)
		next.Rebuilt = slices.DeleteFunc(slices.Clone(next.Rebuilt), gone)
	}
	return next, slices.Sorted(maps.Keys(zones))
}

// SwitchTo returns the layout in which a standby region is the active region. The caller must still arrange and balance the result.
func (l Layout) SwitchTo(region string, members []Member) Layout {
	l = l.Clone()
	l.Region, l.Standby = region, slices.Clone(l.Standby)
	for _, m := range members {
		if m.Region != region {
			l.Standby = append(l.Standby, m.Address)
		}
	}
	return l
}

// SiteChanges describes how next differs from s, with one line for each change.
func (s Sites) SiteChanges(next Sites) (lines []string) {
	if s.Region != next.Region {
		lines = append(lines, "the active region is "+next.Region)
	}
	if !slices.Equal(s.Standby, next.Standby) {
		lines = append(lines, "standby nodes: "+listOrNone(next.Standby))
	}
	if !maps.Equal(s.Zones, next.Zones) {
		var zones []string
		for _, node := range slices.Sorted(maps.Keys(next.Zones)) {
			zones = append(zones, fmt.Sprintf("%s in %q", node, next.Zones[node]))
		}
		lines = append(lines, "zones: "+listOrNone(zones))
	}
	return lines
}

func listOrNone(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}
