package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// Who reads a queue from its beginning, which only the store has, goes there once in many reads.
func TestReadAhead(t *testing.T) {
	s := openStore(t)
	v := loaded(t, s, aheadMemory/chunkBytes+1)
	fold(t, v, putTopic("T", 1, 1))
	q := v.Topic([]byte("T")).Queues[0]
	appendTo(t, q, 10_000)
	checkpoint(t, s, v)
	appendTo(t, q, 100) // the last chunk in the store has become old
	var dst [50]Entry
	cold := 0
	for at := message.QueueOffset(0); at < q.End(); {
		n, err := q.Read(at, dst[:])
		if err != nil {
			require.ErrorIs(t, err, ErrCold)
			cold++
			n, err = q.Stored().ReadAhead(at, dst[:])
			require.NoError(t, err)
		}
		require.NotZero(t, n)
		for i := range dst[:n] {
			require.Equal(t, entryAt(q, at+message.QueueOffset(i)), dst[i])
		}
		at += message.QueueOffset(n)
	}
	require.Greater(t, q.firstNo, int64(2*aheadChunks))
	require.EqualValues(t, (q.firstNo+aheadChunks-1)/aheadChunks, cold)
}

// What was read ahead is bounded, however many queues somebody reads.
func TestReadAheadOfManyQueues(t *testing.T) {
	s := openStore(t)
	const most = 10
	v := loaded(t, s, (most*aheadMemory+aheadMemory/2)/chunkBytes)
	fold(t, v, putTopic("T", 3*most/2, 1))
	queues := v.Topic([]byte("T")).Queues
	for _, q := range queues {
		appendTo(t, q, 3*chunkEntries)
	}
	checkpoint(t, s, v)
	var dst [1]Entry
	for range 2 {
		for _, q := range queues {
			_, err := q.Stored().ReadAhead(0, dst[:])
			require.NoError(t, err)
			require.Equal(t, entryAt(q, 0), dst[0])
		}
		kept := 0
		for _, q := range queues {
			if q.ahead.Load() != nil {
				kept++
			}
		}
		require.Equal(t, most, kept)
	}
}
