package protocol

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListsOfNumbers(t *testing.T) {
	list := AppendNumbers(nil, []int32{0, 17, math.MaxInt32})
	require.Equal(t, "0,17,2147483647", string(list))
	got, err := ParseNumbers([]int32(nil), list)
	require.NoError(t, err)
	require.Equal(t, []int32{0, 17, math.MaxInt32}, got)
	for _, bad := range []string{"", ",", "1,", ",1", "1,,2", "-1", "+1", "1 ", "x", "2147483648", "18446744073709551617"} {
		_, err := ParseNumbers([]int32(nil), []byte(bad))
		require.Error(t, err, bad)
	}
}

func FuzzMergeExtension(f *testing.F) {
	f.Add([]byte("0,17,3"))
	f.Add((&QueuePull{QueueID: 3, Max: 32, Offset: 1 << 40, Commit: -1}).Append(nil))
	f.Add(EndPulledQueue(append(BeginPulledQueue(nil, 2, RespSuccess, 7), "records"...), 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		if numbers, err := ParseNumbers([]int64(nil), b); err == nil {
			again, err := ParseNumbers([]int64(nil), AppendNumbers(nil, numbers))
			require.NoError(t, err)
			require.Equal(t, numbers, again)
		}
		if pulls, err := ParseQueuePulls(nil, b); err == nil {
			var again []byte
			for _, q := range pulls {
				again = q.Append(again)
			}
			require.Equal(t, b, again)
		}
		if q, rest, err := CutPulledQueue(b); err == nil {
			require.Equal(t, b, append(EndPulledQueue(append(BeginPulledQueue(nil, q.Index, q.Code, q.Next), q.Records...), 0), rest...))
		}
	})
}
