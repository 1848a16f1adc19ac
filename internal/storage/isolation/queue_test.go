package isolation

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// Three transactions take the offsets of a queue in turn, and are aborted or committed in any order.
func TestTheRangesAreASetOfOffsets(t *testing.T) {
	for seed := range uint64(50) {
		rng, q := rand.New(rand.NewPCG(seed, 0)), New()
		var aborted []bool
		var open [3][]Aborted
		for range 200 {
			txn := &open[rng.IntN(len(open))]
			if rng.IntN(4) > 0 {
				from := message.QueueOffset(len(aborted))
				aborted = append(aborted, make([]bool, 1+rng.IntN(3))...)
				*txn = append(*txn, Aborted{Range: Range{from, message.QueueOffset(len(aborted))}})
				continue
			}
			if len(*txn) > 0 && rng.IntN(3) > 0 {
				q.Abort(*txn...)
				for _, r := range *txn {
					for at := r.From; at < r.End; at++ {
						aborted[at] = true
					}
				}
			}
			*txn = nil
		}
		end, count := message.QueueOffset(len(aborted)), int64(0)
		for at, next := end-1, end; at >= 0; at-- {
			if aborted[at] {
				count++
			} else {
				next = at
			}
			require.Equal(t, next, q.SkipAborted(at), "seed %d", seed)
			require.Equal(t, count, q.CountAborted(at, end), "seed %d", seed)
		}
	}
}

func TestARangeStaysWhileTheQueueOrTheLogHasIt(t *testing.T) {
	q := New()
	for i := range message.QueueOffset(4) {
		q.Abort(Aborted{Range: Range{10 * i, 10*i + 5}, Position: message.Position(100 * i)})
	}
	require.Zero(t, q.Trim(35, 100))
	require.Zero(t, q.Trim(14, 1000))
	require.EqualValues(t, 20, q.Trim(25, 1000))
	require.False(t, q.IsAborted(10))
	require.EqualValues(t, 10, q.CountAborted(20, 40), "the last range before the start still counts")
	require.Equal(t, Range{None, None}, (*Queue)(nil).NextAborted(0))
}
