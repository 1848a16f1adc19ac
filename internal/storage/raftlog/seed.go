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

// ErrBehind says that a replica's snapshot would be older than what it or the receiver knows already.
var ErrBehind = errors.New("the replica that is copied has not caught up")

// Seed goes with the log as far as it is applied now. The error is [ErrBehind].
func (n *Node) Seed() (Seed, error) {
	if n.st.applied < max(n.replica.since, 1) {
		return Seed{}, ErrBehind
	}
	return Seed{n.term, n.replica.since, n.replica.members}, nil
}

// Plant writes the files of a replica. If it had a life before, with its state at formerPath, neither its term, its vote nor its members go back. It
// starts in doubt, unless it was not then and the copy covers the log that it had.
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
		return fmt.Errorf("read the former vote; without it, run `metaq cluster rejoin` on the data folder: %w", err)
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

// Secede makes a replica that is closed the only member, with an id, or else one of some voters. All of its log counts then, so each voter's log
// has to be a prefix of the longest one, and to have all its changes of members.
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
