package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// checkVote returns [ErrState] unless a state file has a valid slot, as it has once the replica has been opened.
func checkVote(fs vfs.FS, statePath string) error {
	s, err := readState(fs, statePath)
	if errors.Is(err, iofs.ErrNotExist) || err == nil && s.sequence == 0 {
		return fmt.Errorf("%s: %w: the file is missing or empty", statePath, ErrState)
	}
	return err
}

// HasVote reports whether the term and vote of a closed replica can be read.
func HasVote(fs vfs.FS, statePath string) bool { return checkVote(fs, statePath) == nil }

// CheckFiles returns an error if damage in the file of term and vote, or in that of the members, would keep a replica from starting.
func CheckFiles(fs vfs.FS, statePath string) error {
	_, err := readReplica(fs, statePath)
	if err = cmp.Or(checkVote(fs, statePath), err); errors.Is(err, ErrState) || errors.Is(err, ErrDamaged) || errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return nil
}

// RewriteFiles writes the files of [CheckFiles] again, from memory.
func (n *Node) RewriteFiles() error {
	n.state.reopen = n.opts.FS // the open file may have been removed
	if err := n.state.save(n.state.term, n.state.vote); err != nil {
		return err
	}
	return n.replica.write(n.opts.FS, n.replicaPath())
}

// RestoreVote replaces the state file of a closed replica. The replica counts as having voted for itself in the term, so it cannot vote
// for a second candidate.
func RestoreVote(fs vfs.FS, statePath string, id, term uint64) error {
	return writeState(fs, statePath, term, id)
}

func writeState(fs vfs.FS, path string, term, vote uint64) error {
	slot := encodeSlot(1, term, vote)
	b := make([]byte, slotSpacing, slotSpacing+slotSize)
	copy(b, slot)
	return replaceFile(fs, path, append(b, slot...))
}

// CopyState copies the term and vote of a closed replica, and its members if they can be read, for [Seed.Plant].
func CopyState(fs vfs.FS, statePath, toPath string) error {
	s, err := readState(fs, statePath)
	if err != nil {
		return err
	}
	if r, err := readReplica(fs, statePath); err == nil && r.since != seceded {
		if err := r.write(fs, toPath+membersSuffix); err != nil {
			return err
		}
	}
	return writeState(fs, toPath, s.term, s.vote)
}
