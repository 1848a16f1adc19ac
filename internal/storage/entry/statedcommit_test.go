package entry

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzStatedCommit(f *testing.F) {
	f.Add((&StatedCommit{Offset: -2, LeaderEpoch: 7, Metadata: "note"}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := ParseStatedCommit(b)
		if err != nil {
			return
		}
		again, err := ParseStatedCommit(c.Append(nil))
		require.NoError(t, err)
		require.Equal(t, c, again)
	})
}
