//go:build !portable

package pagecache

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestWhatThePageCacheHadIsRememberedForAMoment(t *testing.T) {
	const size = 1 << 20
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, make([]byte, size), 0o600))
	f, err := vfs.Default.Open(path)
	require.NoError(t, err)
	defer f.Close()
	m, err := NewMap(f, size)
	require.NoError(t, err)
	defer m.Close()
	longAgo := clock() - int64(time.Hour)
	m.since.Store(longAgo)
	m.Renew()
	require.False(t, m.knows(0, 1))
	pageSize := int64(os.Getpagesize())
	require.True(t, m.Resident(0, 1, 3*pageSize)) // it was just written
	require.True(t, m.knows(0, 3*pageSize), "those ahead were asked for as well")
	require.False(t, m.knows(0, 3*pageSize+1))
	m.since.Store(clock() + int64(time.Hour)) // just now, however slow the machine is
	m.Renew()
	require.True(t, m.knows(0, 3*pageSize))
	m.since.Store(longAgo)
	m.Renew()
	require.False(t, m.knows(0, 1))
}
