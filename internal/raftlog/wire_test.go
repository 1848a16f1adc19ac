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
		Frames: [][]byte{nil}, doubt: 1 << 63, ends: doubt{id: 2, until: 3}, members: entryID{4, 5},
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
