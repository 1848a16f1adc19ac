package raftlog

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"math"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Seed is what a new replica needs besides a copy of the applied log.
type Seed struct {
	Term    uint64
	Since   uint64 // the entry that made the members
	Members Members
}

// ErrBehind means that a replica's snapshot would be older than what it or the receiver knows already.
var ErrBehind = errors.New("the replica that is copied has not caught up")

// Seed returns the Raft state that belongs to a copy of the log as it is applied now. The only error is [ErrBehind].
func (n *Node) Seed() (Seed, error) {
	if n.st.applied < max(n.replica.since, 1) {
		return Seed{}, ErrBehind
	}
	return Seed{n.term, n.replica.since, n.replica.members}, nil
}

// Plant writes the Raft files of a replica that is created from a snapshot. If the replica existed before, with its state at formerPath,
// its term, vote and members do not go back. It starts in doubt, unless it was not in doubt before and the snapshot covers its former log.
func (s Seed) Plant(fs vfs.FS, statePath, formerPath string, id uint64, covers bool) error {
	r, err := readReplica(fs, formerPath)
	unsure := err != nil || r.unsure || !covers
	if r.since > s.Since {
		return ErrBehind
	}
	term, vote := s.Term, uint64(0)
	switch former, err := readState(fs, formerPath); {
	case errors.Is(err, iofs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("read the former vote: %w", err)
	case former.term >= term:
		term, vote = former.term, former.vote
	}
	st, err := openState(fs, statePath)
	if err != nil {
		return err
	}
	if err := errors.Join(st.save(term, vote), st.close()); err != nil {
		return err
	}
	return replica{id: id, unsure: unsure, since: s.Since, members: s.Members}.write(fs, statePath+membersSuffix)
}

// ReadStatus gives the members of a replica that is closed, and whether it may have lost entries that it confirmed. It changes nothing.
func ReadStatus(fs vfs.FS, statePath string) (Status, error) {
	r, err := readReplica(fs, statePath)
	return Status{Members: r.members, InDoubt: r.unsure}, err
}

// ReadSince gives the index of the entry that made the members of a replica. It may be beyond the log's end.
func ReadSince(fs vfs.FS, statePath string) (uint64, error) {
	r, err := readReplica(fs, statePath)
	return r.since, err
}

// seceded stands for the last entry in replica.since, until recovery has found that.
const seceded = math.MaxUint64

// Secede makes a closed replica the only member, with the given id, or one of the given voters. Its whole log then counts as committed, so
// each voter's log must be a prefix of the longest one and contain all its membership changes.
func Secede(fs vfs.FS, statePath string, id uint64, voters ...uint64) error {
	if len(voters) == 0 {
		voters = []uint64{id}
	}
	return replica{id: id, since: seceded, members: Members{Voters: sorted(voters)}}.write(fs, statePath+membersSuffix)
}

// ForgetMembers undoes [Secede], so that the replica can be opened without a network.
func ForgetMembers(fs vfs.FS, statePath string) error {
	if err := fs.Remove(statePath + membersSuffix); !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return nil
}
