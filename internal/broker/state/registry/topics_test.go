package registry

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/storetest"
)

func TestAStoredTopicWithoutQueuesGetsThemAtTheStart(t *testing.T) {
	draining := entry.Topic{Name: "Draining", ReadQueues: 2, Perm: 6}
	st := storetest.Open(t, &entry.PutTopic{Topic: entry.Topic{Name: "None", Perm: 6}}, &entry.PutTopic{Topic: draining})
	none, _ := st.Topic("None")
	stored, _ := st.Topic(draining.Name)
	draining.ID = stored.ID
	require.NoError(t, New(st).EnsureSystem(t.Context()))
	for _, want := range []entry.Topic{{Name: "None", ID: none.ID, ReadQueues: 8, WriteQueues: 8, Perm: 6}, draining} {
		got, _ := st.Topic(want.Name)
		require.Equal(t, want, got)
	}
}
