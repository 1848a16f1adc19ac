package restore

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/usecases/archival"
)

func TestARestoredCopyReadsTheArchiveAndLeavesItsObjectsAlone(t *testing.T) {
	t.Parallel()
	r, p, folder := start(t, vfs.NewMem()), newPlace(), t.TempDir()
	objects := func() []string {
		names, err := filepath.Glob(filepath.Join(folder, "*", "*", "audit", "*.mqa"))
		require.NoError(t, err)
		return names
	}
	r.do("PATCH /settings", object{"archive": folder}, nil)
	r.do("POST /topics", object{"name": "audit", "queues": 1, "attributes": object{"retention.time": "forever"}}, nil)
	r.send("audit", "one", "two")
	r.fill(3)
	r.dropOld()
	r.backUp(p)
	r.do("DELETE /topics/audit", nil, nil)
	original := objects()
	require.NotEmpty(t, original, "they stay for archive-grace")

	back := restored(t, p, time.Time{})
	back.do("PATCH /settings", object{"archive": folder, "archive-grace": "1s"}, nil)
	back.send("audit", "three")
	back.fill(3)
	back.dropOld()
	require.ElementsMatch(t, []string{"one", "two", "three"}, back.bodies("audit"))
	require.Greater(t, len(objects()), len(original))

	back.do("DELETE /topics/audit", nil, nil)
	require.Eventually(t, func() bool {
		var status archival.ArchiveStatus
		back.do("GET /archive", nil, &status)
		return status.Shards[0].Objects+status.Shards[0].Expired == 0
	}, time.Minute, 20*time.Millisecond)
	require.Equal(t, original, objects())
}
