package daemon

import (
	"errors"
	"path"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

func TestSettingReplicasAsideLosesNoFileAtAnyFailure(t *testing.T) {
	files := []string{nodeName, clusterName, "broker-a/raft", "broker-b/raft", SpoolFolder + "/file"}
	for failing, done := int64(1), false; !done; failing++ {
		disk, writes := vfs.NewMem(), new(atomic.Int64)
		for _, name := range files {
			require.NoError(t, disk.MkdirAll(path.Dir("data/"+name), 0o750))
			require.NoError(t, replaceFile(disk, "data/"+name, []byte(name)))
		}
		_, err := Quarantine(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && writes.Add(1) >= failing {
				return errors.New("the disk fails")
			}
			return nil
		})), "data", 7)
		done = err == nil
		aside, err := Quarantine(disk, "data", 7)
		require.NoError(t, err)
		for folder, want := range map[string][]string{
			"data": {nodeName, clusterName, SpoolFolder, "node+former-7"}, aside: {nodeName, clusterName, "broker-a", "broker-b"},
		} {
			names, err := disk.List(folder)
			require.NoError(t, err)
			require.ElementsMatch(t, want, names)
		}
	}
}
