package raftlog

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Seed is what a new replica needs besides a copy of the applied log.
type Seed struct {
	Term    uint64
	Since   uint64 // the entry that made the members
	Members Members
}

// Seed goes with the log as far as it is applied now.
func (n *Node) Seed() Seed { return Seed{n.term, n.replica.since, n.replica.members} }

// Plant writes the files of a replica that has never voted. It starts in doubt, so it gets no vote before it has caught up.
func (s Seed) Plant(fs vfs.FS, statePath string, id uint64) error {
	st, err := openState(fs, statePath)
	if err != nil {
		return err
	}
	if err := errors.Join(st.save(s.Term, 0), st.close()); err != nil {
		return err
	}
	return replica{id: id, unsure: true, since: s.Since, members: s.Members}.write(fs, statePath+".members")
}
