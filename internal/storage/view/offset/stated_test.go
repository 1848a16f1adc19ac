package offset

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
)

func TestAStatedCommitLastsUntilItsOffsetIsSetAgain(t *testing.T) {
	stated := entry.StatedCommit{Offset: 5, LeaderEpoch: 3, Metadata: "note"}
	folding := func(c entry.Command) func(*View) { return func(v *View) { fold(t, v, c) } }
	for name, c := range map[string]struct {
		change func(*View)
		want   entry.StatedCommit
	}{
		"a lower commit":   {folding(commit("G", "T", 0, 4)), stated},
		"another queue":    {folding(commit("G", "T", 1, 6)), stated},
		"a fence":          {folding(fence("G", "T", 0, 1)), stated},
		"the same offset":  {folding(commit("G", "T", 0, 5)), entry.PlainCommit(5)},
		"a higher commit":  {folding(commit("G", "T", 0, 6)), entry.PlainCommit(6)},
		"a reset":          {folding(reset("G", "T", 0, 5, true)), entry.PlainCommit(5)},
		"a pop":            {func(v *View) { v.Advance([]byte("G"), []byte("T"), 0, 5, 7) }, entry.PlainCommit(7)},
		"a deleted offset": {folding(reset("G", "T", 0, -1, false)), entry.PlainCommit(None)},
		"deleted offsets":  {folding(&entry.DeleteOffsets{Group: "G", Topic: "T"}), entry.PlainCommit(None)},
		"a deleted topic":  {folding(&entry.DeleteTopic{Name: "T"}), entry.PlainCommit(None)},
		"a deleted group":  {folding(&entry.DeleteGroup{Name: "G", CleanOffsets: true}), entry.PlainCommit(None)},
	} {
		s, v := openStore(t), New()
		fold(t, v, &entry.CommitOffsets{Group: "G", Topic: "T", Items: at(0, 5), Stated: &stated})
		checkpoint(t, s, v)
		v = load(t, s)
		c.change(v)
		checkpoint(t, s, v)
		for _, v := range []*View{v, load(t, s)} {
			got, ok := v.Named("G", "T").Stated(0)
			require.Equal(t, c.want, got, name)
			require.Equal(t, c.want.Offset != None, ok, name)
			require.Equal(t, len(c.want.Metadata), v.MetadataBytes(), name)
		}
	}
}
