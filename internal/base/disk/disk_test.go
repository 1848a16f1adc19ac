package disk

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestRetryRepeatsOnlyInterruptedCalls(t *testing.T) {
	results := []error{syscall.EINTR, &os.PathError{Err: syscall.EINTR}, syscall.EIO, nil}
	err := Retry(func() (err error) {
		err, results = results[0], results[1:]
		return err
	})
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, Retry(func() error { return syscall.EINTR }), syscall.EINTR)
}

func TestLockExcludesOthersAndKeepsTheFileReadable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	require.NoError(t, os.WriteFile(path, []byte("7"), 0o600))
	lock := func(exclusive bool) (*os.File, bool) {
		f, err := os.Open(path)
		require.NoError(t, err)
		t.Cleanup(func() { f.Close() })
		locked, err := TryLock(f, exclusive)
		require.NoError(t, err)
		return f, locked
	}
	first, locked := lock(true)
	require.True(t, locked)
	_, locked = lock(false)
	require.False(t, locked)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "7", string(content))
	require.NoError(t, first.Close())
	_, locked = lock(true)
	require.True(t, locked)
}

func TestOpenFileCanBeRemoved(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, CheckWritable(dir))
	path := filepath.Join(dir, "segment")
	f, err := Default.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("x"), 3)
	require.NoError(t, err)
	require.NoError(t, Default.Remove(path))
	content := make([]byte, 4)
	_, err = f.ReadAt(content, 0)
	require.NoError(t, err)
	require.Equal(t, "\x00\x00\x00x", string(content))
	require.NoError(t, f.Close())
	require.NoFileExists(t, path)
}
