package raftlog

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// cachedDescriptors is how many of the newest descriptors stay in memory, besides all that are not applied; older ones are read from the
// log again.
const cachedDescriptors = 1 << 16

// maxEntriesBytes ends the entries of a message by the size of their frames, which raft does not see.
const maxEntriesBytes = 256 << 10

// raft bounds what is on its way to a follower by the data of the entries, so those read from the log get a byte for each weightUnit of their frame. Else
// a leader would read for so long on behalf of one that catches up that it loses the lead.
const weightUnit, maxInflightBytes = 512, 4 << 20

// desc describes an entry: where its frame is.
type desc struct {
	pos  message.Position
	term uint64
	size uint32
	kind byte
}

// storage is raft's view of the commit log (raft.Storage). Node.mu guards it.
type storage struct {
	history history
	st      *state
	weighs  bool // see weightUnit
	// committed is the last entry that was known to be committed at the start: the base of what raft knows.
	committed uint64
	members   Members // at the start
	applied   uint64
	first     uint64 // index of descs[0]
	descs     []desc
	// baseTerm is the term of the entry before first, baseEnd where it ends in the log.
	baseTerm uint64
	baseEnd  message.Position
}

// end is the position behind an entry.
func (d *desc) end() message.Position { return d.pos + message.Position(d.size) }

func (s *storage) last() uint64 { return s.first + uint64(len(s.descs)) - 1 }

// add appends the descriptor of the next entry.
func (s *storage) add(d desc) {
	if len(s.descs) >= 2*cachedDescriptors && s.applied >= s.first+cachedDescriptors {
		drop := min(len(s.descs)-cachedDescriptors, int(s.applied-s.first))
		s.baseTerm, s.baseEnd = s.descs[drop-1].term, s.descs[drop-1].end()
		s.first += uint64(drop)
		s.descs = append(s.descs[:0], s.descs[drop:]...)
	}
	s.descs = append(s.descs, d)
}

// cut removes entries from index on and returns where the log is to be cut: behind the
// entry before. Where the first of them lay may be later, at the start of the next
// segment, and what replaces it may fit in before that.
func (s *storage) cut(index uint64) (message.Position, error) {
	if index < s.first {
		return 0, fmt.Errorf("conflict at entry %d, before the oldest known entry %d", index, s.first)
	}
	s.descs = s.descs[:index-s.first]
	if len(s.descs) == 0 {
		return s.baseEnd, nil
	}
	return s.descs[len(s.descs)-1].end(), nil
}

// find returns the descriptor of an entry that is in memory.
func (s *storage) find(index uint64) (desc, bool) {
	if index < s.first || index > s.last() {
		return desc{}, false
	}
	return s.descs[index-s.first], true
}

// lookup returns the descriptor of any entry. The errors are raft's.
func (s *storage) lookup(index uint64) (desc, error) {
	switch {
	case index < s.first:
		return s.history.find(index, s.first)
	case index > s.last():
		return desc{}, raft.ErrUnavailable
	}
	return s.descs[index-s.first], nil
}

// InitialState implements raft.Storage.
func (s *storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return &raftpb.HardState{Term: &s.st.term, Vote: &s.st.vote, Commit: &s.committed}, s.members.confState(), nil
}

// Entries implements raft.Storage.
func (s *storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if hi > s.last()+1 {
		return nil, raft.ErrUnavailable
	}
	n := max(1, min(hi-lo, maxSize/(2*descriptorSize)))
	out := make([]*raftpb.Entry, 0, n)
	for i, size := lo, 0; i < lo+n && size < maxEntriesBytes; i++ {
		d, err := s.lookup(i)
		if err != nil {
			return nil, err
		}
		e := newEntry(i, d)
		if more := int(d.size)/weightUnit - len(e.Data); s.weighs && more > 0 && d.kind == commitlog.KindMessages {
			e.Data = append(e.Data, make([]byte, more)...)
		}
		out, size = append(out, e), size+int(d.size)
	}
	return out, nil
}

func newEntry(index uint64, d desc) *raftpb.Entry {
	e := &struct { // one allocation for the entry and all that it points to
		entry       raftpb.Entry
		term, index uint64
		data        [descriptorSize]byte
	}{term: d.term, index: index}
	e.entry.Term, e.entry.Index = &e.term, &e.index
	switch d.kind {
	case commitlog.KindConfig:
		e.entry.Type = raftpb.EntryConfChangeV2.Enum()
	case commitlog.KindMessages:
		e.entry.Data = appendDescriptor(e.data[:0], d.pos, int(d.size))
	}
	return &e.entry
}

func describe(h commitlog.Header) desc {
	return desc{pos: h.Position, term: h.Term, size: uint32(h.Size), kind: h.Kind}
}

// Term implements raft.Storage.
func (s *storage) Term(i uint64) (uint64, error) {
	if i == 0 { // before the first entry of all: raft asks for it when a replica has nothing, or only what is wrong
		return 0, nil
	}
	if i == s.first-1 {
		return s.baseTerm, nil
	}
	d, err := s.lookup(i)
	return d.term, err
}

// LastIndex implements raft.Storage.
func (s *storage) LastIndex() (uint64, error) { return s.last(), nil }

// FirstIndex implements raft.Storage, and returns the oldest entry that can be sent. raft needs the term of the preceding entry, so after
// retention has deleted segments, the result is the second entry that remains.
func (s *storage) FirstIndex() (uint64, error) {
	switch first := s.history.log.FirstIndex(); {
	case first == 0, first >= s.first:
		return s.first, nil
	case first > 1:
		return first + 1, nil
	default:
		return first, nil
	}
}

// Snapshot implements raft.Storage. A replica that needs one gets a checkpoint by
// another way; until that is there, raft asks again later.
func (s *storage) Snapshot() (*raftpb.Snapshot, error) {
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}
