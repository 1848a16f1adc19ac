package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// A release can be mixed with earlier ones, as long as each reads the data that the cluster has. So a node tells two formats: the newest that it reads
// (Member.Format), and the one that its data need. Nothing that needs a newer one is written before all members read it.

const (
	// oldestRelease is the oldest release whose nodes are accepted. It is the first that reads oldestFormat, which identifies it: the handshake is the
	// same in all releases, and the version is whatever the build has set.
	oldestRelease, oldestFormat = "52fa6c68", 11
	// firstFormat is that of the first release with clusters, whose records have no Member.Format.
	firstFormat = 4
	// neededFormat is the key in Shared.
	neededFormat = "program's data format"
)

func newestFormat(m noderecord.Member) int { return max(m.Format, firstFormat) }

func (s Shared) needs() int {
	format, _ := strconv.Atoi(s[neededFormat]) // without one it needs nothing
	return format
}

// shared returns the settings that this node reports to other nodes for comparison.
func (n *Node) shared() Shared {
	s := Shared{neededFormat: strconv.FormatInt(n.needs.Load(), 10)}
	maps.Copy(s, n.opts.Shared)
	return s
}

// check returns an error if this node cannot share a log with another node.
func (n *Node) check(m noderecord.Member, theirs Shared) error {
	return cmp.Or(checkRelease(m), n.opts.Shared.check(theirs), n.checkFormats(m, theirs))
}

// checkRelease refuses a node that is older than oldestRelease. The error is worded for both sides.
func checkRelease(m noderecord.Member) error {
	if m.Format >= oldestFormat {
		return nil
	}
	return fmt.Errorf("%s runs a release older than %[2]s, which cannot share a cluster with this one: upgrade all nodes to %[2]s first, "+
		"or stop all nodes and upgrade them together; see CHANGELOG.md", cmp.Or(m.Address, "the new node"), oldestRelease)
}

// confirmRelease asks a member that was too old when it was last seen whether it has been upgraded. An older node would accept the stream.
func (n *Node) confirmRelease(ctx context.Context, m noderecord.Member) error {
	if m.Format >= oldestFormat {
		return nil
	}
	s := n.survey(ctx, m.Address)[0]
	return cmp.Or(s.err, checkRelease(s.Self))
}

// checkFormats returns an error if one of two nodes cannot read the other's data format. The error is worded for both sides.
func (n *Node) checkFormats(m noderecord.Member, theirs Shared) error {
	needs := max(theirs.needs(), int(n.needs.Load()))
	for _, m := range []noderecord.Member{m, n.Self()} {
		if newestFormat(m) < needs {
			return fmt.Errorf("the cluster has data of format %d, and the release on %s reads only up to %d: upgrade metaq there to %s",
				needs, cmp.Or(m.Address, "the new node"), newestFormat(m), n.versionFor(needs))
		}
	}
	return nil
}

// versionFor names a version that reads a data format. A node that cannot read the format does not know its name.
func (n *Node) versionFor(format int) string {
	if format > n.opts.Format || n.opts.Version == "" {
		return "the version of the other nodes"
	}
	return "version " + n.opts.Version
}

// DataFormat returns the data format that this node's data need.
func (n *Node) DataFormat() int { return int(n.needs.Load()) }

// FirstFormat returns the newest data format that all founders of the cluster read; 0 if the founders had data.
func (n *Node) FirstFormat() int { return n.record.Load().FirstFormat }

// FoundedEmpty reports whether this node is one of the first of a cluster that began without data. It is for a node that has just formed its first cluster.
func (n *Node) FoundedEmpty() bool {
	return !n.opts.HasData && slices.Contains(n.record.Load().Founders, n.Self().ID)
}

// RequireFormat raises the data format for a leader that is about to write in that format. It fails with [shard.ErrOlderMember] while a
// member, as last seen, cannot read the format.
func (n *Node) RequireFormat(format int) error {
	if err := n.CheckFormat(format); err != nil {
		return err
	}
	return n.RaiseFormat(format)
}

// CheckFormat returns the error that [Node.RequireFormat] would return, and changes nothing.
func (n *Node) CheckFormat(format int) error {
	if int64(format) <= n.needs.Load() {
		return nil
	}
	for _, id := range n.control.state().members() {
		if m, _ := n.Member(id); newestFormat(m) < format {
			return fmt.Errorf("%w: this needs data format %d, and %s reads only up to %d. Nothing was changed; upgrade that node to %s or remove it, then try again",
				shard.ErrOlderMember, format, cmp.Or(m.Address, "a new node"), newestFormat(m), n.versionFor(format))
		}
	}
	return nil
}

// RaiseFormat records that the data need a format. From then on, older releases can neither open the folder nor be members.
func (n *Node) RaiseFormat(format int) error {
	for was := n.needs.Load(); was < int64(format); was = n.needs.Load() {
		if n.opts.Raise != nil {
			if err := n.opts.Raise(format); err != nil {
				return err
			}
		}
		n.needs.CompareAndSwap(was, int64(format))
	}
	return nil
}
