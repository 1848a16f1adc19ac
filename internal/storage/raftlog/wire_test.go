package raftlog

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func TestAMessageSurvivesTheWire(t *testing.T) {
	sent := Message{
		raft:   &raftpb.Message{Type: raftpb.MsgApp.Enum(), Entries: []*raftpb.Entry{newEntry(7, desc{term: 3})}},
		Frames: [][]byte{nil}, doubt: 1 << 63, ends: doubt{id: 2, until: 3}, members: entryID{4, 5}, parsed: true,
	}
	b, err := sent.AppendHeader(nil)
	require.NoError(t, err)
	got, err := ParseHeader(b)
	require.NoError(t, err)
	require.True(t, proto.Equal(sent.raft, got.raft))
	got.raft = sent.raft
	require.Equal(t, sent, got)

	for _, kind := range []raftpb.MessageType{raftpb.MsgHup, raftpb.MsgProp, -1, 99} {
		b, err := (&Message{raft: &raftpb.Message{Type: &kind}}).AppendHeader(nil)
		require.NoError(t, err)
		_, err = ParseHeader(b)
		require.ErrorIs(t, err, ErrMessage)
	}
}

func TestOnlyWhatALaterMessageRepeatsIsLeftOut(t *testing.T) {
	at := func(kind raftpb.MessageType, index uint64) *Message {
		return &Message{raft: &raftpb.Message{Type: &kind, Index: &index}}
	}
	for _, kind := range []raftpb.MessageType{raftpb.MsgApp, raftpb.MsgAppResp} {
		require.True(t, at(kind, 5).Supersedes(at(kind, 5)))
		require.False(t, at(kind, 4).Supersedes(at(kind, 5)))
		require.False(t, at(raftpb.MsgTimeoutNow, 5).Supersedes(at(kind, 5)))
	}
	entries, ending, rejection, doubting := at(raftpb.MsgApp, 1), at(raftpb.MsgApp, 1), at(raftpb.MsgAppResp, 1), at(raftpb.MsgAppResp, 1)
	entries.Frames, ending.ends.id, rejection.raft.Reject, doubting.doubt = [][]byte{nil}, 1, new(true), 1
	for _, m := range []*Message{entries, ending, rejection, doubting} {
		require.False(t, m.CanWait())
		require.False(t, at(m.raft.GetType(), 5).Supersedes(m))
	}
}
