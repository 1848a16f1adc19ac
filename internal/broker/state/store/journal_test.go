package store

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestTheJournalListsChangesOrSaysThatItLacksSome(t *testing.T) {
	var j Journal
	fold := func(c entry.Command) {
		require.NoError(t, j.FoldCommand(shard.At{}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
	}
	changed := j.Changed()
	fold(&entry.DeleteGroup{Name: "G"})
	<-changed
	fold(&entry.PopMode{Group: "G", Topic: "T"})
	changes, complete := j.Since(0)
	require.True(t, complete)
	require.Equal(t, []Change{{entry.KindPutGroup, "", "G"}, {entry.KindPopMode, "G", "T"}}, changes)

	for i := range 3 * journalLength {
		fold(&entry.PutTopic{Topic: entry.Topic{Name: strconv.Itoa(i)}})
	}
	_, complete = j.Since(2)
	require.False(t, complete)
	changes, complete = j.Since(j.End() - journalLength)
	require.True(t, complete)
	require.Len(t, changes, journalLength)
	require.Equal(t, strconv.Itoa(2*journalLength), changes[0].Name)

	end := j.End()
	j.Reset()
	_, complete = j.Since(end)
	require.False(t, complete)
}
