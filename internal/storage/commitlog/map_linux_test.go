//go:build !portable

package commitlog

import (
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/message"
)

// mappedLog is a log on the real disk whose first segment has been read, and so mapped.
func mappedLog(t *testing.T) (l *Log, first *segment, at message.Position) {
	o := small(vfs.Default, false)
	o.Dir = t.TempDir()
	l, _ = open(t, o)
	all := fill(t, l, 300_000)
	_, err := l.Read(nil, all[0].pos, 100)
	require.NoError(t, err)
	first = l.segments()[0]
	require.NotNil(t, first.view.Load(), "it was mapped")
	return l, first, all[0].pos
}

func TestFaultInAMapIsAnErrorOfTheRead(t *testing.T) {
	l, s, at := mappedLog(t)
	require.NoError(t, os.Truncate(s.path, 0)) // somebody cuts the file: touching the map is a bus error now
	_, ok := s.view.Load().CopyOut(nil, 0, 100)
	require.False(t, ok)
	_, err := l.FrameAt(at)
	var damage *CorruptError
	require.ErrorAs(t, err, &damage)
}

func TestWhatIsEvictedIsReadFromTheDisk(t *testing.T) {
	o := small(vfs.Default, false)
	o.Dir = t.TempDir()
	l, _ := open(t, o)
	all := fill(t, l, 3*evictStep)
	require.NoError(t, l.Sync())
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(o.Dir, &disk))
	require.Eventually(t, func() bool { // one eviction skips a page that the kernel is moving
		l.Evict(-evictStep, evictStep+1)
		return l.Resident(all[0].pos, 100) == (disk.Type == unix.TMPFS_MAGIC)
	}, time.Minute, time.Millisecond, "only a disk in memory keeps it")
	require.True(t, l.Resident(evictStep, 100))
	_, err := l.FrameAt(all[0].pos)
	require.NoError(t, err)
}
