package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

func TestOnlyACurrentCommitLowersAnOffset(t *testing.T) {
	k := newKeeping(t)
	defer func() { require.NoError(t, k.b.Close()) }()
	send := benchSend()
	send.QueueID = 0
	for range 4 {
		k.b.mustSend(t, &send)
	}
	commit := func(offset message.QueueOffset, isCurrent func() bool) error {
		r := &pulling.SetRequest{Group: "G", Offsets: []pulling.QueueOffset{{Topic: "T", Offset: offset}}, ByMember: true}
		refusals, err := k.b.SetOffsets(t.Context(), tester, r, isCurrent)
		if err == nil && refusals[0] != nil {
			return refusals[0]
		}
		return err
	}
	requireOffset := func(want message.QueueOffset) {
		t.Helper()
		list, err := k.b.OffsetsOf(t.Context(), tester, "G")
		require.NoError(t, err)
		require.Equal(t, []pulling.QueueOffset{{Topic: "T", Offset: want}}, list)
	}

	require.NoError(t, commit(3, nil), "a higher offset needs no confirmation")
	require.Equal(t, refusal.Busy, refusal.Of(commit(1, func() bool { return false })).Reason)
	requireOffset(3)
	overtaken := func() bool { return commit(4, nil) == nil }
	require.Equal(t, refusal.Busy, refusal.Of(commit(1, overtaken)).Reason)
	requireOffset(4)
	require.NoError(t, commit(1, func() bool { return true }))
	requireOffset(1)
}
