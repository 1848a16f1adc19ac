package kv

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// The engine takes neither error for corruption, so reads would fail for as long as the store is open.
func TestATableThatIsCutOrUnreadableWhileInUse(t *testing.T) {
	for _, c := range []struct {
		err                error
		distrusts, damaged bool
	}{{io.EOF, false, true}, {syscall.EIO, true, true}, {syscall.EIO, false, false}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			var failing atomic.Bool
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if failing.Load() && op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
					return c.err
				}
				return nil
			}))
			s, err := Open(fs, "views", nil)
			require.NoError(t, err)
			if c.distrusts {
				s.DistrustUnreadable()
			}
			b := s.NewBatch()
			b.Set([]byte("key"), []byte("value"))
			require.NoError(t, s.Commit(b, Applied{}))
			require.NoError(t, s.Flush())
			failing.Store(true)
			require.Error(t, s.Get([]byte("key"), func([]byte) error { return nil }))
			failing.Store(false)
			require.NoError(t, s.Close())
			s, err = Open(fs, "views", nil)
			if c.damaged {
				require.ErrorIs(t, err, ErrDamaged)
			} else {
				require.NoError(t, err)
				require.NoError(t, s.Close())
			}
		})
	}
}
