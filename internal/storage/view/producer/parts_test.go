package producer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestTheEntriesOfABatchCountAsOneBatch(t *testing.T) {
	v, whole := New(), numbered(1, 0, 2)
	whole.Count = 80
	fold(t, v, shard.At{}, numbered(1, 0, 0))
	for stored := int32(0); stored < whole.Count; stored += 10 {
		count, _ := v.Begun(whole)
		require.Equal(t, stored, count)
		require.Equal(t, OutOfOrder, verdictOf(v, numbered(1, 0, 82)), "the next batch has to wait")
		part := *whole
		part.Count, part.Offset = stored+10, 5000
		if stored == 0 {
			part.Offset = whole.Offset
		}
		fold(t, v, shard.At{Index: uint64(1 + stored)}, &part)
	}
	verdict, offset := v.Check(whole)
	require.Equal(t, []any{Duplicate, whole.Offset}, []any{verdict, offset})
	require.Equal(t, []Verdict{Duplicate, Next}, []Verdict{verdictOf(v, numbered(1, 0, 0)), verdictOf(v, numbered(1, 0, 82))})
	whole.Epoch, whole.Count = 1, 90
	count, _ := v.Begun(whole)
	require.Zero(t, count)
}
