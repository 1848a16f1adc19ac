package mirrorcheck

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A group has its committed offsets in the chosen topics, each by the partition of its own side.
type group struct {
	name           string
	source, target map[*partition]int64
}

// readGroups returns the chosen groups that have offsets in the chosen topics of the source.
func (r *run) readGroups(ctx context.Context) (groups []group, _ error) {
	sources, err := r.Source.groups(ctx)
	if err != nil {
		return nil, err
	}
	targets, err := r.Target.groups(ctx)
	if err != nil {
		return nil, err
	}
	var left []string
	topics := byName(r.sources)
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		g := group{name: name}
		if !r.Groups.passes(name) {
			left = append(left, name)
			continue
		}
		if !hasCopiedOffsets(sources[name]) {
			r.find(Note, KindGroup, name, "its protocol is %s, and MirrorMaker copies only the offsets of consumer groups",
				sources[name].ProtocolType)
			continue
		}
		// The target is first: while the group consumes, a later offset there would look like a skip.
		if _, known := targets[name]; known {
			if g.target, err = r.Target.committed(ctx, name, r.targets); err != nil {
				return nil, err
			}
		}
		if g.source, err = r.Source.committed(ctx, name, topics); err != nil {
			return nil, err
		}
		if len(g.source) > 0 {
			groups = append(groups, g)
		}
	}
	if len(left) > 0 {
		r.find(Note, KindCluster, "", "these groups are left out: %s", someOf(left))
	}
	r.report.Groups = len(groups)
	return groups, nil
}

func (c *Cluster) groups(ctx context.Context) (map[string]kmsg.ListGroupsResponseGroup, error) {
	all := map[string]kmsg.ListGroupsResponseGroup{}
	return all, ask(ctx, c, "list the groups", kmsg.NewPtrListGroupsRequest(), func(r *kmsg.ListGroupsResponse) error {
		for _, g := range r.Groups {
			all[g.Group] = g
		}
		return kerr.ErrorForCode(r.ErrorCode)
	})
}

// committed returns the offsets of a group in some topics.
func (c *Cluster) committed(ctx context.Context, group string, topics map[string]*topic) (map[*partition]int64, error) {
	offsets := map[*partition]int64{}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	return offsets, ask(ctx, c, "read the offsets of the group "+group, request, func(r *kmsg.OffsetFetchResponse) error {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				own := topics[t.Topic].partition(p.Partition)
				if own == nil {
					continue
				}
				if err := errorOf(own.String(), p.ErrorCode); err != nil {
					return err
				}
				if p.Offset >= 0 {
					offsets[own] = p.Offset
				}
			}
		}
		return kerr.ErrorForCode(r.ErrorCode)
	})
}
