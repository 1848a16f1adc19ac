package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/disk"
)

func TestAWrongClockFailsAndTooFewFilesWarn(t *testing.T) {
	f := &findings{}
	checkClock(f, oldest.Add(-time.Second))
	require.Equal(t, Fail, f.list[0].State)
	f = &findings{}
	checkOpenFiles(f, 1<<40)
	require.Equal(t, Warn, f.list[0].State)
}

func TestRiskyFileSystemsAreNamed(t *testing.T) {
	var f findings
	for _, system := range []disk.FileSystem{{}, {Name: "ext4"}, {Name: "NFS", Class: disk.Network}, {Name: "ZFS", Class: disk.CopyOnWrite}} {
		checkFileSystem(&f, system)
	}
	require.Len(t, f.list, 3)
	require.Equal(t, []State{OK, Warn, Warn}, []State{f.list[0].State, f.list[1].State, f.list[2].State})
	require.Contains(t, f.list[1].Found, "NFS, a network")
	require.Contains(t, f.list[2].Found, "ZFS, a copy-on-write")
}
