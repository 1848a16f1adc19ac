package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"

	"github.com/metaqio/metaq/internal/storage/shard"
)

// Releases can be mixed as long as each reads the data that the cluster has. So a node tells two formats: the newest that it reads (Member.Format), and
// the one that its data need. Nothing that needs a newer one is written before all members read it.

const (
	// firstFormat is that of the first release with clusters, which tells no Member.Format.
	firstFormat = 4
	// neededFormat is the key in Shared. That release compares it like a setting, and so leaves as soon as the data are too new for it.
	neededFormat = "program's data format"
)

func (m Member) reads() int { return max(m.Format, firstFormat) }

func (s Shared) needs() int {
	format, _ := strconv.Atoi(s[neededFormat]) // without one it needs nothing
	return format
}

// shared is what this node tells others.
func (n *Node) shared() Shared {
	s := Shared{neededFormat: strconv.FormatInt(n.needs.Load(), 10)}
	maps.Copy(s, n.opts.Shared)
	return s
}

// check says why this node cannot share a log with another one.
func (n *Node) check(m Member, theirs Shared) error {
	return cmp.Or(n.opts.Shared.check(theirs), n.checkFormats(m, theirs))
}

// checkFormats is worded for both sides.
func (n *Node) checkFormats(m Member, theirs Shared) error {
	needs := max(theirs.needs(), int(n.needs.Load()))
	for _, m := range []Member{m, n.Self()} {
		if m.reads() < needs {
			return fmt.Errorf("the cluster has data of format %d, and the release on %s reads only up to %d: upgrade metaq there",
				needs, cmp.Or(m.Address, "the new node"), m.reads())
		}
	}
	return nil
}

// Require is Raise for a leader that is about to write. It fails with [shard.ErrOlderMember] while a member, as last seen, does not read the format.
func (n *Node) Require(format int) error {
	if err := n.CheckFormat(format); err != nil {
		return err
	}
	return n.Raise(format)
}

// CheckFormat is the error that Require would have, and changes nothing.
func (n *Node) CheckFormat(format int) error {
	if int64(format) <= n.needs.Load() {
		return nil
	}
	for _, id := range n.control.state().members() {
		if m, _ := n.Member(id); m.reads() < format {
			return fmt.Errorf("%w: this needs data format %d, and %s reads only up to %d. Nothing was changed; upgrade or remove that node, then try again",
				shard.ErrOlderMember, format, cmp.Or(m.Address, "a new node"), m.reads())
		}
	}
	return nil
}

// Raise notes that the data need a format: older releases can neither open the folder nor be members from then on.
func (n *Node) Raise(format int) error {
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
