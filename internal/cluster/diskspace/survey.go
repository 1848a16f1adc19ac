package diskspace

import (
	"cmp"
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

// freeBelow returns how many more bytes fit before the given percentage of the disk is used.
func (d *Disk) freeBelow(percent int) int64 { return max((d.Used+d.Free)*int64(percent)/100-d.Used, 0) }

// Survey contains the disk use of the nodes and the log sizes of the shards, which are needed to check a change of the layout.
type Survey struct {
	Nodes        map[string]*Node // the nodes that have answered, by address
	LogBytes     map[string]int64 // of existing shards
	SegmentBytes int64
}

// Node is what a node reports about its data.
type Node struct {
	Disk    *Disk            // nil if the node does not report it
	Joining bool             // it has an id, and is not admitted yet
	HasData bool             // the control shard's folder is not empty
	Open    map[string]bool  // the shards of which a replica is open
	Copied  map[string]int64 // bytes that have arrived of each shard's snapshot; 0 once the copy has ended
}

// Check refuses a change of the layout for which a node has no disk space. Otherwise it returns warnings for the operator.
func (p *Survey) Check(old, next placement.Layout) (warnings []string, err error) {
	for _, d := range p.demands(old, next) {
		if err := d.check(p.SegmentBytes); err != nil {
			return nil, err
		}
		if warning := d.warning(); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings, nil
}

// demand is the disk space that a change of the layout takes on one node.
type demand struct {
	address string
	disk    *Disk // nil if the node does not report it
	shards  []string
	bytes   int64
	founds  bool // some of the shards are new
}

// demands lists the nodes that get a replica with the next layout. Replicas that a node gives up do not count: they stay until they are copied.
func (p *Survey) demands(old, next placement.Layout) (list []demand) {
	founds := len(next.Shards) > len(old.Shards)
	for _, address := range next.Shards[0].Nodes {
		d, node := demand{address: address}, cmp.Or(p.Nodes[address], new(Node))
		gains := node.Joining // an emptied node takes over the replicas of its address
		for i, s := range next.Shards {
			if !slices.Contains(s.Nodes, address) {
				continue
			}
			before, needs := old.Find(s.Name), int64(0)
			copied, copies := node.Copied[s.Name]
			switch {
			case node.Open[s.Name], i == 0 && (node.HasData || copies && copied == 0): // the copy is complete
			case before == nil:
				needs, gains, d.founds = shard.Overhead(p.SegmentBytes), true, true
			default:
				needs, gains = max(p.LogBytes[s.Name]-copied, 0)+shard.Overhead(p.SegmentBytes), gains || !slices.Contains(before.Nodes, address)
			}
			if needs > 0 {
				d.shards = append(d.shards, s.Name)
			}
			d.bytes += needs
			if founds { // retention frees only whole segments, so each log must be able to fill one
				d.bytes += max(p.SegmentBytes-p.LogBytes[s.Name], 0)
			}
		}
		d.disk = node.Disk
		if gains {
			list = append(list, d)
		}
	}
	return list
}

// check refuses a demand that would take a disk above disk-stop-use.
func (d *demand) check(segmentBytes int64) error {
	if d.disk == nil || d.bytes <= d.disk.freeBelow(d.disk.StopUse) {
		return nil
	}
	free, reason, remedy := d.disk.freeBelow(d.disk.StopUse), "", "shrink the logs with retention-time or retention-bytes"
	if d.founds {
		reason, remedy = fmt.Sprintf(", so that each of its shards can fill a segment of %s (segment-bytes)", formatBytes(segmentBytes)), "ask for fewer shards"
	}
	return fmt.Errorf("%s has no room for %s: its disk needs %s%s, and has %s left below disk-stop-use (%d %%; %s of %s are used). "+
		"Free %s there, enlarge that disk, or %s", d.address, strings.Join(d.shards, ", "), formatBytes(d.bytes), reason, formatBytes(free),
		d.disk.StopUse, formatBytes(d.disk.Used), formatBytes(d.disk.Used+d.disk.Free), formatBytes(d.excess()), remedy)
}

// excess returns how many bytes have to be freed for the demand to fit.
func (d *demand) excess() int64 {
	return d.disk.Used + d.bytes - (d.disk.Used+d.disk.Free)*int64(d.disk.StopUse)/100
}

// warning returns the warning for the operator about a demand that is not refused, or "".
func (d *demand) warning() string {
	switch {
	case d.disk == nil:
		return fmt.Sprintf("%s needs %s of disk, which is not checked: the node does not run, or does not report its disk", d.address, formatBytes(d.bytes))
	case d.bytes > d.disk.freeBelow(d.disk.MaxUse):
		return fmt.Sprintf("%s needs %s of disk, and has %s left below disk-max-use (%d %%): old messages will be deleted early",
			d.address, formatBytes(d.bytes), formatBytes(d.disk.freeBelow(d.disk.MaxUse)), d.disk.MaxUse)
	}
	return ""
}

func formatBytes(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}

// Fit undoes moves, the last shard first, until each node has enough disk space for the rest. Fit returns one refusal for each node that
// lacked space.
func (p *Survey) Fit(old, next placement.Layout) (_ placement.Layout, refusals []error) {
	next = next.Clone()
	hosts := next.Shards[0].Nodes
	gone := func(address string) bool { return !slices.Contains(hosts, address) }
	for _, address := range hosts {
		check := func() error {
			for _, d := range p.demands(old, next) {
				if d.address == address {
					return d.check(p.SegmentBytes)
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
