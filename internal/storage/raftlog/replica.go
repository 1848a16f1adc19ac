package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	iofs "io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// replicaMagic begins the file; its last byte is the number of the format. See docs/formats/raft.md.
const replicaMagic = "MQRM\x01"

// ErrReplica means that a node cannot start as the replica that its folder says it is.
var ErrReplica = errors.New("cannot start as this replica")

// ErrDamaged means that the members are lost, or that the log lacks entries which the replica's other files name.
var ErrDamaged = errors.New("the replica's files are damaged")

// replica is what a node with a network keeps beside term and vote. One without has no such file.
type replica struct {
	id      uint64
	unsure  bool   // a start begins in doubt
	since   uint64 // the entry that made the members; 0: they are the founders
	members Members
}

func (r replica) encode() []byte {
	b := append([]byte(replicaMagic), 0)
	if r.unsure {
		b[len(replicaMagic)] = 1
	}
	b = r.members.append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, r.id), r.since))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func parseReplica(b []byte) (r replica, err error) {
	const at = len(replicaMagic)
	end := len(b) - 4
	switch {
	case end < at+17 || binary.BigEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli):
		return r, fmt.Errorf("%w: the checksum is wrong", ErrDamaged)
	case string(b[:at]) != replicaMagic || b[at] > 1:
		return r, errors.New("a newer version of metaq wrote it; start that one")
	}
	r = replica{unsure: b[at] == 1, id: binary.BigEndian.Uint64(b[at+1:]), since: binary.BigEndian.Uint64(b[at+9:])}
	r.members, err = parseMembers(b[at+17 : end])
	return r, err
}

// membersSuffix makes the file's path of that of term and vote.
const membersSuffix = ".members"

func (n *Node) replicaPath() string { return n.opts.StatePath + membersSuffix }

func readFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(f)
	return b, errors.Join(err, f.Close())
}

func readReplica(fs vfs.FS, statePath string) (r replica, err error) {
	b, err := readFile(fs, statePath+membersSuffix)
	if err == nil {
		r, err = parseReplica(b)
	}
	if err != nil {
		return r, fmt.Errorf("read %s: %w", statePath+membersSuffix, err)
	}
	return r, nil
}

// loadReplica reads the file, if there is one, and changes nothing.
func (n *Node) loadReplica() error {
	path := n.replicaPath()
	b, err := readFile(n.opts.FS, path)
	if n.fresh = errors.Is(err, iofs.ErrNotExist); n.fresh {
		if n.opts.Established {
			return fmt.Errorf("%w: %s is missing", ErrDamaged, path)
		}
		n.replica = replica{id: n.opts.ID, members: Members{Voters: sorted(n.opts.Voters)}}
		if n.alone() && len(n.opts.Voters) > 1 {
			return fmt.Errorf("%w: there are other voters, and no network", ErrReplica)
		}
		return n.replica.members.validate()
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	switch n.replica, err = parseReplica(b); {
	case err != nil:
		return fmt.Errorf("%w: %s: %w", ErrReplica, path, err)
	case n.alone():
		return fmt.Errorf("%w: %s says that the folder belongs to a cluster with voters %v; start it with them", ErrReplica, path, n.replica.members.Voters)
	case n.replica.id != n.opts.ID:
		return fmt.Errorf("%w: %s says that the folder is that of replica %d, not %d; keep it, and give a new replica a new folder", ErrReplica, path, n.replica.id, n.opts.ID)
	}
	return nil
}

// rejoin decides whether the node starts in doubt, and stores the decision before the node confirms any entry. cutFrames is the number of
// whole frames that recovery has removed.
func (n *Node) rejoin(cutFrames int) error {
	stored := n.replica
	switch {
	case n.replica.since == seceded:
		n.replica.since = n.st.last()
		n.doubt = newDoubt() // the former members may have committed more, so the election records a loss
	case n.replica.since > n.st.last():
		return fmt.Errorf("%w: %w: its log ends at entry %d, and had entry %d on the disk", ErrReplica, ErrDamaged, n.st.last(), n.replica.since)
	case n.fresh && n.st.last() > 0 && (len(n.opts.Voters) > 1 || n.opts.Voters[0] != n.opts.ID):
		return fmt.Errorf("%w: it has a log, but no file %s. Only the sole founder of a cluster may bring data; on others, `metaq cluster rejoin` sets it aside", ErrReplica, n.replicaPath())
	case n.fresh:
		if !n.opts.Founder {
			n.doubt = newDoubt()
		}
		n.replica.since = n.st.last() // changes of members in a founder's log are those of an earlier cluster
	case n.replica.unsure && !n.cacheSurvived():
		n.beginDoubt("its machine did not stop in order with durability async, or it had not caught up")
	case n.opts.Log.Tail() < n.opts.Reached:
		n.beginDoubt("its log has lost entries that it had applied")
	case cutFrames > 0: // frames promise little while a follower is behind
		n.beginDoubt("whole entries followed a bad one at the end of its log")
	}
	n.st.committed = max(n.st.committed, n.replica.since)
	if err := n.recordBoot(n.trustsCache()); err != nil {
		return err
	}
	if !n.fresh && stored.since == n.replica.since && stored.unsure == n.unsure() { // so it starts on a full disk
		return syncName(n.opts.FS, n.replicaPath())
	}
	n.replica.unsure = n.unsure()
	return n.replica.write(n.opts.FS, n.replicaPath())
}

// saveReplica replaces the file. REQUIRES: mu held.
func (n *Node) saveReplica(r replica) error {
	err := n.store(func() error { return r.write(n.opts.FS, n.replicaPath()) })
	if err == nil {
		n.replica = r
	}
	return err
}

func (r replica) write(fs vfs.FS, path string) error { return replaceFile(fs, path, r.encode()) }

// replaceFile writes a file durably and atomically.
func replaceFile(fs vfs.FS, path string, content []byte) error {
	f, err := fs.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write(content)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		err = fs.Rename(path+".tmp", path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return syncName(fs, path)
}
