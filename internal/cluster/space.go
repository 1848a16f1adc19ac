package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Disk is the disk of a node's data folder.
type Disk struct {
	Used    int64 `json:"used"` // bytes, by any file
	Free    int64 `json:"free"`
	MaxUse  int   `json:"maxUse"` // the node's disk-max-use and disk-stop-use, in percent
	StopUse int   `json:"stopUse"`
}

// below is how many more bytes fit before a percentage of the disk is used.
func (d *Disk) below(percent int) int64 { return max((d.Used+d.Free)*int64(percent)/100-d.Used, 0) }

// spacePlan holds what is needed to check a change of the layout against the disks.
type spacePlan struct {
	nodes   map[string]*state // that have answered, by address
	sizes   map[string]int64  // of the logs of existing shards
	segment int64
}

// demand is the disk space that a change of the layout takes on one node.
type demand struct {
	address string
	disk    *Disk // nil if the node does not report it
	shards  []string
	bytes   int64
	founds  bool // some of the shards are new
}

// surveySpace asks the nodes of a layout for their disks and the sizes of their logs.
func (n *Node) surveySpace(ctx context.Context, next placement.Layout) *spacePlan {
	p := &spacePlan{nodes: map[string]*state{}, sizes: map[string]int64{}, segment: n.record.Load().SegmentBytes}
	addresses := slices.Clone(next.Shards[0].Nodes)
	for _, m := range n.Members() {
		addresses = append(addresses, m.Address)
	}
	slices.Sort(addresses)
	for _, s := range n.survey(ctx, slices.Compact(addresses)...) {
		if s.err != nil {
			continue
		}
		p.nodes[s.address] = &s.state
		for _, name := range next.Names() {
			r := s.replica(name)
			p.sizes[name] = max(p.sizes[name], r.Applied-r.LogStart)
		}
	}
	return p
}

// demands lists the nodes that get a replica with the next layout. Replicas that a node gives up do not count: they stay until they are copied.
func (p *spacePlan) demands(old, next placement.Layout) (list []demand) {
	founds := len(next.Shards) > len(old.Shards)
	for _, address := range next.Shards[0].Nodes {
		d, node := demand{address: address}, cmp.Or(p.nodes[address], new(state))
		gains := node.Self.ID != 0 && !node.Admitted // an emptied node takes over the replicas of its address
		for i, s := range next.Shards {
			if !slices.Contains(s.Nodes, address) {
				continue
			}
			before, needs := old.Find(s.Name), int64(0)
			copied, copies := node.Copied[s.Name]
			switch own := node.replica(s.Name); {
			case len(own.Voters) > 0, i == 0 && (node.HasData || copies && copied == 0): // the copy is complete
			case before == nil:
				needs, gains, d.founds = shard.Overhead(p.segment), true, true
			default:
				needs, gains = max(p.sizes[s.Name]-copied, 0)+shard.Overhead(p.segment), gains || !slices.Contains(before.Nodes, address)
			}
			if needs > 0 {
				d.shards = append(d.shards, s.Name)
			}
			if d.bytes += needs; founds { // retention frees only whole segments, so each log must be able to fill one
				d.bytes += max(p.segment-p.sizes[s.Name], 0)
			}
		}
		if d.disk = node.Disk; gains {
			list = append(list, d)
		}
	}
	return list
}

// check refuses a demand that would take a disk above disk-stop-use.
func (d *demand) check(segmentBytes int64) error {
	if d.disk == nil || d.bytes <= d.disk.below(d.disk.StopUse) {
		return nil
	}
	room, reason, remedy := d.disk.below(d.disk.StopUse), "", "shrink the logs with retention-time or retention-bytes"
	if d.founds {
		reason, remedy = fmt.Sprintf(", so that each of its shards can fill a segment of %s (segment-bytes)", formatBytes(segmentBytes)), "ask for fewer shards"
	}
	return fmt.Errorf("%s has no room for %s: its disk needs %s%s, and has %s left below disk-stop-use (%d %%; %s of %s are used). "+
		"Free %s there, enlarge that disk, or %s", d.address, strings.Join(d.shards, ", "), formatBytes(d.bytes), reason, formatBytes(room),
		d.disk.StopUse, formatBytes(d.disk.Used), formatBytes(d.disk.Used+d.disk.Free), formatBytes(d.excess()), remedy)
}

// excess is how many bytes have to be freed for the demand to fit.
func (d *demand) excess() int64 {
	return d.disk.Used + d.bytes - (d.disk.Used+d.disk.Free)*int64(d.disk.StopUse)/100
}

// note is what an operator should know about a demand that is not refused, or "".
func (d *demand) note() string {
	switch {
	case d.disk == nil:
		return fmt.Sprintf("%s needs %s of disk, which is not checked: the node does not run, or does not report its disk", d.address, formatBytes(d.bytes))
	case d.bytes > d.disk.below(d.disk.MaxUse):
		return fmt.Sprintf("%s needs %s of disk, and has %s left below disk-max-use (%d %%): old messages will be deleted early",
			d.address, formatBytes(d.bytes), formatBytes(d.disk.below(d.disk.MaxUse)), d.disk.MaxUse)
	}
	return ""
}

func formatBytes(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}

// gainsReplicas reports whether some node keeps a shard in the next layout that it does not keep in the old one.
func gainsReplicas(old, next placement.Layout) bool {
	return slices.ContainsFunc(next.Shards, func(s placement.Shard) bool {
		before := old.Find(s.Name)
		return before == nil || slices.ContainsFunc(s.Nodes, func(address string) bool { return !slices.Contains(before.Nodes, address) })
	})
}

// explicit is a layout in which the control shard is listed, also if it is the only one.
func (n *Node) explicit(l placement.Layout) placement.Layout {
	if len(l.Shards) > 0 {
		return l
	}
	return l.Grow(n.control.name, 1).Balance(n.hosts(l))
}

// checkSpace refuses a change of the layout for which a node has no disk space. Otherwise it returns the changes and warnings, for a dry run.
func (n *Node) checkSpace(ctx context.Context, old, next placement.Layout) (lines []string, err error) {
	if len(next.Shards) == 0 {
		return nil, nil
	}
	if len(next.Shards) > 1 {
		lines = old.Changes(next)
	}
	p := n.surveySpace(ctx, next)
	for _, d := range p.demands(n.explicit(old), next) {
		if err := d.check(p.segment); err != nil {
			return nil, err
		}
		if note := d.note(); note != "" {
			lines = append(lines, note)
		}
	}
	return lines, nil
}

// planWithinSpace is the layout for the nodes that there are now, without the moves for which a node has no disk space.
// Refusing the whole layout would keep the nodes from becoming ready.
func (n *Node) planWithinSpace(ctx context.Context, old placement.Layout) placement.Layout {
	next := n.plan(old, 0)
	if !gainsReplicas(old, next) {
		return next
	}
	next, refusals := n.surveySpace(ctx, next).withinSpace(old, next)
	for _, err := range refusals {
		n.opts.Log.Warn("a node does not get its share of the shards; once it has room, run `metaq cluster rebalance`", "reason", err)
	}
	return next
}

// withinSpace takes moves back, the last shard first, until each node has room for the rest. It returns one refusal for each node that had none.
func (p *spacePlan) withinSpace(old, next placement.Layout) (_ placement.Layout, refusals []error) {
	next = next.Clone()
	hosts := next.Shards[0].Nodes
	gone := func(address string) bool { return !slices.Contains(hosts, address) }
	for _, address := range hosts {
		check := func() error {
			for _, d := range p.demands(old, next) {
				if d.address == address {
					return d.check(p.segment)
				}
			}
			return nil
		}
		err := check()
		if err != nil {
			refusals = append(refusals, err)
		}
		for i := len(old.Shards) - 1; i > 0 && err != nil; i-- {
			before := old.Shards[i]
			if slices.Contains(next.Shards[i].Nodes, address) && !slices.Contains(before.Nodes, address) && !slices.ContainsFunc(before.Nodes, gone) {
				next.Shards[i] = before
				err = check()
			}
		}
	}
	return next, refusals
}
