package alarm

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/cluster/health"
)

func TestABackupIsMissedFromTheFirstAttemptOn(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		require.Empty(t, w.after(100*time.Hour, &sample.Sample{}))
		status, control := backups.Status{Begun: w.records.Now()}, w.opts.Broker.Config().Name
		require.NoError(t, w.records.Write(t.Context(), backups.Table.Put(backups.Key, status)))
		require.Empty(t, w.after(26*time.Hour, &sample.Sample{}))
		require.Equal(t, []string{"all firing " + control}, w.after(time.Minute, &sample.Sample{}))

		status.Newest = &backups.Backup{ID: "b1", Time: w.records.Now(), Place: "/backup"}
		require.NoError(t, w.records.Write(t.Context(), backups.Table.Put(backups.Key, status)))
		var told []string
		for range calmSamples {
			told = append(told, w.after(time.Minute, &sample.Sample{})...)
		}
		require.Equal(t, []string{"all resolved " + control}, told)
		require.Equal(t, []string{"all firing " + control}, w.after(26*time.Hour, &sample.Sample{}))
		require.Contains(t, w.find(&sample.Sample{})[key{BackupAge, control}].summary, "old: b1 in /backup")
	})
}

func TestARestoredCopyMarksItsAlarmsUntilItIsReleased(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		for _, restore := range []health.Restore{{}, {Released: w.records.Now()}} {
			require.NoError(t, w.records.Write(t.Context(), backups.Restores.Put(backups.Key, restore)))
			require.Equal(t, restore.AwaitsRelease(), w.message(Lag, Firing).Restored)
		}
	})
}

func TestATakeoverFiresUntilItIsSalvagedAndASecondClusterWhileItAnswers(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		s := &sample.Sample{At: time.Now(), Takeover: sample.Takeover{Time: time.Now(), Unsalvaged: []string{"broker-b"}, Foreign: []string{"a:1"}}}
		require.ElementsMatch(t, []key{{Takeover, "broker-b"}, {SecondCluster, "a:1"}}, slices.Collect(maps.Keys(w.find(s))))
		s.At = s.At.Add(takeoverNotice + time.Second)
		require.Equal(t, []key{{SecondCluster, "a:1"}}, slices.Collect(maps.Keys(w.find(s))))
	})
}
