package kv

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// takesRoom says whether an operation may find no room on a disk that is full to the last byte.
func takesRoom(kind errorfs.OpKind) bool {
	switch kind {
	case errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpFilePreallocate, errorfs.OpLink, errorfs.OpRename:
		return true
	}
	return false
}

func TestCheckpointUsesTheReserveOfAFullDisk(t *testing.T) {
	var full atomic.Bool
	mem := vfs.NewMem()
	s := open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRemove && strings.HasSuffix(op.Path, reserveName) {
			full.Store(false)
		}
		if full.Load() && takesRoom(op.Kind) {
			return &fullError{}
		}
		return nil
	})))
	for i := range 3 {
		s.Reserve(1 << 20)
		_, err := mem.Stat("views/reserve")
		require.NoError(t, err, "it is made again when there is room")
		full.Store(true)
		put(t, s, i)
		require.NoError(t, s.Flush())
		require.False(t, full.Load())
	}
	require.NoError(t, s.Close())
	s = open(t, mem)
	require.Equal(t, "2", value(t, s))
	require.NoError(t, s.Close())
}

func TestReserveIsWrittenWithoutFallocate(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFilePreallocate {
			return syscall.EOPNOTSUPP
		}
		return nil
	})))
	s.Reserve(1 << 20)
	require.True(t, s.Reserved())
	info, err := mem.Stat("views/reserve")
	require.NoError(t, err)
	require.EqualValues(t, 1<<20, info.Size())
	require.NoError(t, s.Close())
}

// TestOpenWithoutAnyRoom also opens what the engine has made without us, as earlier versions did: with files that it writes anew at each start.
func TestOpenWithoutAnyRoom(t *testing.T) {
	for name, earlier := range map[string]bool{"ours": false, "of an earlier version": true} {
		for _, why := range []error{&fullError{}, syscall.EMFILE} {
			t.Run(name+" "+why.Error(), func(t *testing.T) {
				mem := vfs.NewMem()
				two(t, mem)
				if earlier {
					db, err := pebble.Open("views", &pebble.Options{FS: mem, FormatMajorVersion: pebble.FormatNewest, DisableWAL: true, Logger: quiet{}})
					require.NoError(t, err)
					require.NoError(t, db.Close())
				}
				var full atomic.Bool
				full.Store(true)
				s := open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
					if full.Load() && takesRoom(op.Kind) {
						return why
					}
					return nil
				})))
				require.Equal(t, "1", value(t, s))
				put(t, s, 2)
				done := make(chan error, 1)
				go func() { done <- s.Flush() }()
				full.Store(false)
				require.NoError(t, <-done)
				require.NoError(t, s.Close())
				s = open(t, mem)
				require.Equal(t, "2", value(t, s))
				require.NoError(t, s.Close())
			})
		}
	}
}

type quiet struct{}

func (quiet) Infof(string, ...any)      {}
func (quiet) Errorf(string, ...any)     {}
func (quiet) Fatalf(f string, v ...any) { panic(f) }
