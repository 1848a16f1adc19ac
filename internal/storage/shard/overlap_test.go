package shard_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

// overlapRig is a sole replica whose syncs of the log wait for their results.
type overlapRig struct {
	*replica
	t          *testing.T
	mem        *vfs.MemFS
	set        setup
	results    chan error
	gated      atomic.Bool
	writesFail atomic.Bool
	done       [8]atomic.Pointer[shard.Batch]
	sent       []string
}

func newOverlapRig(t *testing.T) *overlapRig {
	r := &overlapRig{t: t, mem: vfs.NewCrashableMem(), results: make(chan error)}
	r.set = setup{running: true, ring: 8 << 20, segment: 16 << 20, fs: errorfs.Wrap(r.mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch {
		case !strings.Contains(op.Path, "log/"):
		case op.Kind == errorfs.OpFileSyncData && r.gated.Load():
			return <-r.results
		case op.Kind == errorfs.OpFileWriteAt && r.writesFail.Load():
			return syscall.EIO
		}
		return nil
	}))}
	r.replica = mustOpen(t, r.set)
	r.command(t, putTopic("T", 1))
	for range 8 { // after so many large writes, no zeros are written and synced ahead of the log
		r.send()
	}
	r.sent, r.done = nil, [8]atomic.Pointer[shard.Batch]{}
	r.gated.Store(true)
	return r
}

// send submits a large batch, and waits until the shard has done all that it can.
func (r *overlapRig) send() {
	i := len(r.sent)
	b := &shard.Batch{Done: func(b *shard.Batch) { r.done[i].Store(b) }}
	r.sent = append(r.sent, fmt.Sprint(i, " ", strings.Repeat("x", 300<<10)))
	require.True(r.t, r.add(b, "T", 0, r.sent[i]))
	r.Submit(b)
	synctest.Wait()
}

func (r *overlapRig) endSync(err error) {
	r.results <- err
	synctest.Wait()
}

// outcomes has a letter for each batch: a if it is acknowledged, r if it is refused, and w if it waits.
func (r *overlapRig) outcomes() (letters string) {
	for i := range r.sent {
		switch b := r.done[i].Load(); {
		case b == nil:
			letters += "w"
		case b.Err != nil:
			letters += "r"
		default:
			letters += "a"
		}
	}
	return letters
}

// requireStored opens a disk, and checks how many of the batches it has.
func (r *overlapRig) requireStored(fs vfs.FS, count int) {
	set := r.set
	set.fs = fs
	again := mustOpen(r.t, set)
	bodies, err := again.bodies("T", 0)
	require.NoError(r.t, err)
	require.Len(r.t, bodies[8:], count)
	for i, body := range bodies[8:] {
		require.Equal(r.t, r.sent[i][:2], body[:2])
	}
	require.NoError(r.t, again.Close())
}

func TestEntriesAreWrittenDuringASyncAndAcknowledgedAfterTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOverlapRig(t)
		r.send()
		written := r.Log().Written()
		r.send()
		r.send()
		require.Greater(t, r.Log().Written(), written+600<<10)
		require.Equal(t, "www", r.outcomes())
		r.requireStored(r.mem.CrashClone(vfs.CrashCloneCfg{}), 0)
		r.endSync(nil)
		require.Equal(t, "aww", r.outcomes(), "the first sync has begun before the others were written")
		r.send()
		r.endSync(nil)
		require.Equal(t, "aaaw", r.outcomes())
		r.gated.Store(false)
		r.endSync(nil)
		require.Equal(t, "aaaa", r.outcomes())
		r.requireStored(r.mem.CrashClone(vfs.CrashCloneCfg{}), 4)
		require.NoError(t, r.Close())
	})
}

func TestAfterAFailureBesideASyncTheLogHasWhatWasAcknowledged(t *testing.T) {
	for name, fail := range map[string]func(*overlapRig){
		"the next sync": func(r *overlapRig) {
			r.endSync(nil)
			r.send()
			r.gated.Store(false)
			r.endSync(syscall.EIO)
		},
		"a write": func(r *overlapRig) {
			r.writesFail.Store(true)
			r.send()
			r.writesFail.Store(false)
			r.gated.Store(false)
			r.endSync(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOverlapRig(t)
				r.send()
				r.send()
				fail(r)
				require.Equal(t, "arr", r.outcomes())
				require.ErrorIs(t, r.Failure(), syscall.EIO)
				require.NoError(t, r.Close())
				r.requireStored(r.mem, 1)
			})
		})
	}
}

func TestClosingWaitsForTheEntriesBehindASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOverlapRig(t)
		r.send()
		r.send()
		closed := make(chan error, 1)
		go func() { closed <- r.Close() }()
		synctest.Wait()
		r.gated.Store(false)
		r.endSync(nil)
		require.NoError(t, <-closed)
		require.Equal(t, "aa", r.outcomes())
		r.requireStored(r.mem.CrashClone(vfs.CrashCloneCfg{}), 2)
	})
}
