package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// ErrMembers means that the members cannot be changed so, or not now.
var ErrMembers = errors.New("members cannot be changed")

// maxMembers bounds the voters and learners of a shard.
const maxMembers = 64

// Members are the ids of a shard's replicas, in ascending order.
type Members struct {
	Voters   []uint64
	Learners []uint64 // get the log; nobody waits for them
	Outgoing []uint64 // during a change, the voters before it: decisions need a majority of these too
}

func (m Members) votes(id uint64) bool {
	return slices.Contains(m.Voters, id) || slices.Contains(m.Outgoing, id)
}

func (m Members) has(id uint64) bool { return m.votes(id) || slices.Contains(m.Learners, id) }

// majority reports whether something is true of most voters.
func majority(voters []uint64, f func(id uint64) bool) bool {
	n := 0
	for _, id := range voters {
		if f(id) {
			n++
		}
	}
	return n > len(voters)/2
}

func sorted(ids []uint64) []uint64 { return slices.Sorted(slices.Values(ids)) }

func (m Members) validate() error {
	switch all := sorted(slices.Concat(m.Voters, m.Learners)); {
	case len(m.Voters) == 0:
		return errors.New("there is no voter")
	case len(all) > maxMembers:
		return fmt.Errorf("there are %d replicas, the limit is %d", len(all), maxMembers)
	case all[0] == 0 || all[len(all)-1] >= 1<<63:
		return errors.New("the id of a replica is from 1 to 2^63-1")
	case len(slices.Compact(all)) < len(all):
		return fmt.Errorf("an id is used twice among voters %v and learners %v", m.Voters, m.Learners)
	}
	return nil
}

// append encodes the three lists, each as a count (u8) and ids (u64). Part of the on-disk format.
func (m Members) append(dst []byte) []byte {
	for _, ids := range [][]uint64{m.Voters, m.Learners, m.Outgoing} {
		dst = append(dst, byte(len(ids)))
		for _, id := range ids {
			dst = binary.BigEndian.AppendUint64(dst, id)
		}
	}
	return dst
}

func parseMembers(b []byte) (m Members, err error) {
	for _, ids := range []*[]uint64{&m.Voters, &m.Learners, &m.Outgoing} {
		if len(b) == 0 || len(b) <= 8*int(b[0]) {
			return m, errors.New("the list of members is cut off")
		}
		for i := range int(b[0]) {
			*ids = append(*ids, binary.BigEndian.Uint64(b[1+8*i:]))
		}
		b = b[1+8*len(*ids):]
	}
	if len(b) > 0 {
		return m, fmt.Errorf("%d bytes follow the list of members", len(b))
	}
	return m, m.validate()
}

func (m Members) confState() *raftpb.ConfState {
	c := &raftpb.ConfState{Voters: m.Voters, VotersOutgoing: m.Outgoing}
	for _, id := range m.Learners {
		if m.votes(id) {
			c.LearnersNext = append(c.LearnersNext, id)
		} else {
			c.Learners = append(c.Learners, id)
		}
	}
	return c
}

// changeTo says in raft's words how the next members follow from these: by entering a joint configuration, or by leaving it.
func (m Members) changeTo(next Members) (*raftpb.ConfChangeV2, error) {
	if len(m.Outgoing) > 0 && len(next.Outgoing) == 0 {
		return &raftpb.ConfChangeV2{}, nil
	}
	if len(m.Outgoing) > 0 || !slices.Equal(m.Voters, next.Outgoing) {
		return nil, fmt.Errorf("members %+v cannot follow %+v: this replica was started with other founders than the rest", next, m)
	}
	c := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit.Enum()}
	for _, id := range slices.Compact(sorted(slices.Concat(m.Voters, m.Learners, next.Voters, next.Learners))) {
		kind := raftpb.ConfChangeRemoveNode
		if slices.Contains(next.Voters, id) {
			kind = raftpb.ConfChangeAddNode
		} else if slices.Contains(next.Learners, id) {
			kind = raftpb.ConfChangeAddLearnerNode
		}
		c.Changes = append(c.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
	}
	return c, nil
}
