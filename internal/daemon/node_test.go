package daemon

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

const someID = "00112233445566778899aabbccddeeff"

// folderWith is a data folder with a node file of some content.
func folderWith(t *testing.T, node string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, nodeName), []byte(node), 0o600))
	return dir
}

// TestFolderIsRaisedOnce: a new folder can be opened by the first release until something needs more.
func TestFolderIsRaisedOnce(t *testing.T) {
	dir := t.TempDir()
	var writes atomic.Int32
	d, err := openData(errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt {
			writes.Add(1)
		}
		return nil
	})), dir)
	require.NoError(t, err)
	id := d.Node.ID
	require.Equal(t, Node{ID: id, Format: 1, Needs: "0.1.0", First: FormatVersion}, d.Node)
	writes.Store(0)
	require.NoError(t, d.Raise(1))
	require.Zero(t, writes.Load())
	for range 3 {
		require.NoError(t, d.Raise(2))
	}
	require.Equal(t, int32(1), writes.Load())
	n, err := ReadNode(dir)
	require.NoError(t, err)
	require.Equal(t, Node{ID: id, Format: 2, Needs: "0.1.0", First: FormatVersion}, n)
	require.NoError(t, d.Close())

	d, err = OpenData(dir)
	require.NoError(t, err)
	defer d.Close()
	require.Equal(t, n, d.Node)

	require.NoError(t, d.Raise(18))
	require.Equal(t, "0.1.0", d.Node.Needs, "the builds that read up to 18 refuse another name")
	require.NoError(t, d.Raise(19))
	require.Equal(t, "1.0.0", d.Node.Needs)
}

// TestFolderIsRaisedOnAFullDisk: there is no room for another file, but this one can be changed.
func TestFolderIsRaisedOnAFullDisk(t *testing.T) {
	for _, content := range []string{
		`{"id":"` + someID + `","format":1,"needs":"0.1.0"}` + "\n",
		"\ufeff" + `{"id":"` + someID + `","format":1,"needs":"0.1.0"}` + "\r\n\r\nthis is the broker in the cellar\r\n",
	} {
		dir := folderWith(t, content)
		full := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite {
				return syscall.ENOSPC
			}
			return nil
		}))
		d, err := openData(full, dir)
		require.NoError(t, err)
		require.NoError(t, d.Raise(2))
		require.NoError(t, d.Close())
		n, err := ReadNode(dir)
		require.NoError(t, err)
		require.Equal(t, Node{ID: someID, Format: 2, Needs: "0.1.0"}, n)
		b, err := os.ReadFile(filepath.Join(dir, nodeName))
		require.NoError(t, err)
		require.NotContains(t, string(b), "cellar", "the first release takes nothing behind the object")
	}
}

// TestFailedRaiseIsTold: nothing may be written that needs the format.
func TestFailedRaiseIsTold(t *testing.T) {
	dir := folderWith(t, `{"id":"`+someID+`","format":1,"needs":"0.1.0"}`)
	var bad atomic.Bool
	d, err := openData(errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if bad.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.EROFS
		}
		return nil
	})), dir)
	require.NoError(t, err)
	defer d.Close()
	bad.Store(true)
	err = d.Raise(2)
	require.ErrorIs(t, err, syscall.EROFS)
	require.ErrorContains(t, err, "from format 1 to 2")
	require.Equal(t, 1, d.Node.Format)
	bad.Store(false)
	require.NoError(t, d.Raise(2), "tried again")
}

// TestRaiseSurvivesAPowerCut: at each write, the folder has the old format or the new one.
func TestRaiseSurvivesAPowerCut(t *testing.T) {
	for step := 1; ; step++ {
		mem := vfs.NewCrashableMem()
		require.NoError(t, mem.MkdirAll("/d", 0o755))
		root, err := mem.OpenDir("/")
		require.NoError(t, err)
		require.NoError(t, errors.Join(root.Sync(), root.Close()))
		old := Node{ID: someID, Format: 1, Needs: "0.1.0"}
		require.NoError(t, replaceFile(mem, "/d/"+nodeName, encodeNode(old)))
		var after *vfs.MemFS
		n := 0
		d := &DataDir{Path: "/d", Node: old, fs: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				if n++; n == step {
					after = mem.CrashClone(vfs.CrashCloneCfg{})
				}
			}
			return nil
		}))}
		require.NoError(t, d.Raise(2))
		if after == nil {
			require.Greater(t, step, 4)
			after = mem.CrashClone(vfs.CrashCloneCfg{})
			got, err := readNode(after, "/d")
			require.NoError(t, err)
			require.Equal(t, 2, got.Format, "durable when Raise returns")
			return
		}
		got, err := readNode(after, "/d")
		require.NoError(t, err)
		require.Equal(t, someID, got.ID)
	}
}

func TestNodeFileAsEditorsLeaveIt(t *testing.T) {
	for name, content := range map[string]string{
		"byte order mark":  "\ufeff" + `{"id":"` + someID + `","format":1,"needs":"0.1.0"}`,
		"carriage returns": "{\r\n  \"id\": \"" + someID + "\",\r\n  \"format\": 1\r\n}\r\n",
		"text behind":      `{"id":"` + someID + `","format":1,"needs":"0.1.0"}` + "\n# moved from the old machine\n",
		"other members":    `{"id":"` + someID + `","format":1,"needs":"0.1.0","rack":"b"}`,
	} {
		t.Run(name, func(t *testing.T) {
			d, err := OpenData(folderWith(t, content))
			require.NoError(t, err)
			defer d.Close()
			require.Equal(t, someID, d.Node.ID)
			require.Equal(t, 1, d.Node.Format)
		})
	}
}

// TestLostIdentityCanBeWrittenAgain does what the message says.
func TestLostIdentityCanBeWrittenAgain(t *testing.T) {
	good := `{"id":"` + someID + `","format":1,"needs":"0.1.0"}`
	for name, content := range map[string]string{
		"empty": "", "zeros": strings.Repeat("\x00", 75), "cut": good[:50], "no id": `{"format":1}`, "no format": `{"id":"` + someID + `"}`,
		"a changed format": strings.Replace(good, `t":1`, `t":91`, 1), "a list": "[]", "a quote": `{"id":"it's","format":0}`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := folderWith(t, content)
			_, err := OpenData(dir)
			require.ErrorContains(t, err, "are safe")
			_, command, ok := strings.Cut(err.Error(), ": echo '")
			require.True(t, ok, err)
			line, path, ok := strings.Cut(command, "' > ")
			require.True(t, ok)
			require.Equal(t, filepath.Join(dir, nodeName), path)
			require.NoError(t, os.WriteFile(path, []byte(line+"\n"), 0o600))
			d, err := OpenData(dir)
			require.NoError(t, err)
			defer d.Close()
			require.Equal(t, FormatVersion, d.Node.Format)
			if strings.Contains(content, someID) && name != "cut" {
				require.Equal(t, someID, d.Node.ID)
			}
		})
	}
	t.Run("no file, but a log", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "broker-a", "log"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "broker-a", "log", "00000000000000000000.log"), nil, 0o600))
		_, err := OpenData(dir)
		require.ErrorContains(t, err, "its node file is gone")
		require.ErrorContains(t, err, "echo '{")
	})
}

// TestNewerFolderIsRefused: also one whose format has a number that we know, but that needs another release.
func TestNewerFolderIsRefused(t *testing.T) {
	for _, node := range []string{`{"id":"x","format":99,"needs":"7.1.0"}`, `{"id":"x","format":2,"needs":"7.1.0"}`} {
		dir := folderWith(t, node)
		_, err := OpenData(dir)
		require.ErrorContains(t, err, "needs metaq 7.1.0 or newer")
		require.ErrorContains(t, err, "; nothing was changed")
		require.NotContains(t, err.Error(), "echo")
		require.NoFileExists(t, filepath.Join(dir, lockName))
	}
}

// TestLockNeedsNoRoom: what the file says is a help only, and where there can't be one the folder is locked.
func TestLockNeedsNoRoom(t *testing.T) {
	good := `{"id":"` + someID + `","format":1,"needs":"0.1.0"}`
	t.Run("no room for its content", func(t *testing.T) {
		dir := folderWith(t, good)
		require.NoError(t, os.Symlink("/dev/full", filepath.Join(dir, lockName)))
		d, err := OpenData(dir)
		require.NoError(t, err)
		_, err = OpenData(dir)
		require.ErrorContains(t, err, "is in use by another process")
		require.NoError(t, d.Close())
	})
	t.Run("no room for the file", func(t *testing.T) {
		dir := folderWith(t, good)
		require.NoError(t, os.Symlink("/proc/none", filepath.Join(dir, lockName))) // where nobody can make files
		d, err := OpenData(dir)
		require.NoError(t, err)
		_, err = OpenData(dir)
		require.ErrorContains(t, err, "is in use by another process")
		_, held, err := LockOwnerOf(dir)
		require.NoError(t, err)
		require.True(t, held)
		require.NoError(t, d.Close())
		_, held, err = LockOwnerOf(dir)
		require.NoError(t, err)
		require.False(t, held)
	})
}

// TestWhatTheMachineIsToBlameFor comes with what is safe and what to do.
func TestWhatTheMachineIsToBlameFor(t *testing.T) {
	dir := t.TempDir()
	for cause, advice := range map[error]string{
		syscall.ENOSPC: "what is stored is safe. The disk has no room, or no inodes (df -h " + dir,
		syscall.EROFS:  "make it writable (mount -o remount,rw)",
		syscall.EACCES: "needs the right to read and write in the folder: chmod -R u+rwX " + dir,
		syscall.EIO:    "",
	} {
		err := Explain(dir, &os.PathError{Op: "open", Path: filepath.Join(dir, "node"), Err: cause})
		require.ErrorIs(t, err, cause)
		require.ErrorContains(t, err, advice)
		require.Equal(t, advice == "", strings.HasSuffix(err.Error(), cause.Error()))
	}
	require.ErrorContains(t, Explain(dir, &os.PathError{Op: "open", Path: "/proc/1/x", Err: syscall.EACCES}), "the data is as it was")
	require.NoError(t, Explain(dir, nil))
	_, err := OpenData(filepath.Join(folderWith(t, ""), nodeName))
	require.ErrorContains(t, err, "give a folder with --data")
}
