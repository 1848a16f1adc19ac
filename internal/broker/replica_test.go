package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// watchedContext calls looked right after each answer of Err.
type watchedContext struct {
	context.Context
	looked func()
}

func (c watchedContext) Err() error {
	defer c.looked()
	return c.Context.Err()
}

func TestALeaderStopsWheneverItIsAskedTo(t *testing.T) {
	for _, at := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			b, _, err := Open(Options{
				Shard:  shard.Options{FS: vfs.NewMem(), Dir: "shard", ID: 1, Voters: []uint64{1}, Send: func(raftlog.Message) {}, SegmentBytes: 1 << 20, RingBytes: 1 << 20},
				Config: Defaults(),
			})
			require.NoError(t, err)
			defer func() { require.NoError(t, b.Close()) }()
			ran := make(chan error)
			defer func() { require.NoError(t, <-ran) }()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go func() { ran <- b.Shard().Run(ctx) }()

			var hung *time.Timer
			looks := 0
			require.NoError(t, b.follow(watchedContext{ctx, func() {
				if b.Leader().Here {
					if looks++; looks == at {
						stop()
						hung = time.AfterFunc(time.Minute, func() { panic("the leader waits for duties that nobody has ended") })
					}
				}
				if b.Shard().Leads() && looks < at { // nothing else makes an idle leader look again
					time.AfterFunc(time.Millisecond, func() {
						select {
						case b.replica.wake <- struct{}{}:
						default:
						}
					})
				}
			}}))
			hung.Stop()
			require.False(t, b.Leader().Here)
		})
	}
}
