package raftlog

import (
	"errors"
	"fmt"
	iofs "io/fs"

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

// Plant writes the files of a replica, which starts in doubt. If it had a life before, with its state at formerPath, neither its term, its vote nor its
// members go back.
func (s Seed) Plant(fs vfs.FS, statePath, formerPath string, id uint64) error {
	if r, err := readReplica(fs, formerPath); err == nil && r.since > s.Since {
		return ErrBehind
	}
	term, vote := s.Term, uint64(0)
	switch former, err := readState(fs, formerPath); {
	case errors.Is(err, iofs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("read the former vote; without it, start with an empty data folder: %w", err)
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
	return replica{id: id, unsure: true, since: s.Since, members: s.Members}.write(fs, statePath+membersSuffix)
}

// ReadStatus gives the members of a replica that is closed, and whether it may have lost entries that it confirmed. It changes nothing.
func ReadStatus(fs vfs.FS, statePath string) (Status, error) {
	r, err := readReplica(fs, statePath)
	return Status{Members: r.members, InDoubt: r.unsure}, err
}

// Secede has a replica that is closed forget its members. It can then be opened alone or as a sole founder, and all of its log counts.
func Secede(fs vfs.FS, statePath string) error {
	if err := fs.Remove(statePath + membersSuffix); err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return syncName(fs, statePath)
}
