package raftlog

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// The clock ticks while the tail's holder waits for the disk: a leader with a slow disk stays one.
func TestTheClockTicksDuringASync(t *testing.T) {
	fs := vfs.NewMem()
	log, err := commitlog.Open(commitlog.Options{FS: fs, Dir: "log", SegmentBytes: 1 << 20, RingBytes: 1 << 20})
	require.NoError(t, err)
	syncing, open := make(chan struct{}), make(chan struct{})
	n, _, err := Open(Options{
		ID: 1, Voters: []uint64{1}, Log: log, FS: fs, StatePath: "raft", Now: func() int64 { return 1 }, Apply: func(Entry) error { return nil },
		Logger: slog.New(slog.DiscardHandler),
		Send:   func(Message) {},
		Sync: func() error {
			syncing <- struct{}{}
			<-open
			return log.Sync()
		},
	})
	require.NoError(t, err)
	require.NoError(t, n.Campaign())
	pumped := make(chan error)
	go func() { pumped <- n.Pump() }()
	<-syncing
	for range 100 {
		n.Tick() // returns, although the sync does not
	}
	close(open)
	require.NoError(t, <-pumped)
	require.True(t, n.Leading())
	require.NoError(t, n.Close())
	require.NoError(t, log.Close())
}
