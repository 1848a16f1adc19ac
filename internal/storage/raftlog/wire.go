package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// ErrMessage means that bytes are no message of another replica.
var ErrMessage = errors.New("malformed raft message")

// numbers returns the message's fields besides raft's own, in wire order.
func (m *Message) numbers() []*uint64 {
	return []*uint64{&m.doubt, &m.ends.id, &m.ends.until, &m.members.term, &m.members.index}
}

// IsHeartbeat says that the message is a heartbeat or the answer to one, which may overtake all others.
func (m *Message) IsHeartbeat() bool {
	return m.raft.GetType() == raftpb.MsgHeartbeat || m.raft.GetType() == raftpb.MsgHeartbeatResp
}

// IsAppend says that the message brings a follower entries, or news of a commit.
func (m *Message) IsAppend() bool { return m.raft.GetType() == raftpb.MsgApp }

// CanWait says that no commit waits for the message, so that it may travel with later ones.
func (m *Message) CanWait() bool { return m.spare || m.onlyCommits() }

// onlyCommits says that the message only tells a follower what is committed, as the next entries will too.
func (m *Message) onlyCommits() bool {
	return m.raft.GetType() == raftpb.MsgApp && len(m.Frames) == 0 && m.ends.id == 0
}

// Supersedes says that the message before this one, for the same replica, need not be sent.
func (m *Message) Supersedes(before *Message) bool {
	if m.raft.GetType() != before.raft.GetType() || m.raft.GetTerm() != before.raft.GetTerm() || m.raft.GetIndex() < before.raft.GetIndex() {
		return false
	}
	return before.onlyCommits() || m.raft.GetType() == raftpb.MsgAppResp && !m.raft.GetReject() && !before.raft.GetReject() && before.doubt == 0
}

// AppendHeader encodes all but the frames: the numbers as varints, then raft's protobuf.
func (m *Message) AppendHeader(dst []byte) ([]byte, error) {
	for _, n := range m.numbers() {
		dst = binary.AppendUvarint(dst, *n)
	}
	return proto.MarshalOptions{}.MarshalAppend(dst, m.raft)
}

// ParseHeader decodes a message, whose Frames are as many as it has, and left to be filled. The error is [ErrMessage].
func ParseHeader(b []byte) (Message, error) {
	m := Message{raft: new(raftpb.Message), parsed: true}
	for _, n := range m.numbers() {
		size := 0
		if *n, size = binary.Uvarint(b); size <= 0 {
			return Message{}, fmt.Errorf("%w: it is cut off", ErrMessage)
		}
		b = b[size:]
	}
	if err := proto.Unmarshal(b, m.raft); err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrMessage, err)
	}
	kind, entries := m.raft.GetType(), len(m.raft.GetEntries())
	if _, known := raftpb.MessageType_name[int32(kind)]; !known || raft.IsLocalMsg(kind) || kind == raftpb.MsgProp || entries > maxMessage {
		return Message{}, fmt.Errorf("%w: no replica sends %v with %d entries", ErrMessage, kind, entries)
	}
	m.Frames = make([][]byte, entries)
	return m, nil
}

// NodeHeartbeat returns a message between two nodes that belongs to no shard. The payload contains the beats of their shards.
func NodeHeartbeat(from, to uint64, payload []byte) Message {
	return Message{raft: &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &from, To: &to, Context: payload}}
}

// Payload is that of a [NodeHeartbeat].
func (m *Message) Payload() []byte { return m.raft.GetContext() }
