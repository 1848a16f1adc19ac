package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestASnapshotPinsTheLogUntilItsReceiverCanHaveCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Shard
		finishFirst, finishSecond := s.snapshotPins.add(100), s.snapshotPins.add(200)
		<-time.After(time.Hour)
		require.EqualValues(t, 100, s.DeletableBefore(300))
		finishFirst(false)
		finishSecond(true)
		<-time.After(time.Hour - time.Second)
		require.EqualValues(t, 200, s.DeletableBefore(300))
		<-time.After(time.Second)
		require.EqualValues(t, 300, s.DeletableBefore(300))
		s.SetPeerPins(func() []message.Position { return []message.Position{400, 0} })
		require.Zero(t, s.DeletableBefore(300))
		require.Empty(t, s.SnapshotPins(), "a pin that is passed on would never expire")
	})
}
