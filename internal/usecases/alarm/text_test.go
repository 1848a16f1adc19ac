package alarm

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func TestTextIsTranslatedWithoutItsValues(t *testing.T) {
	const format = "%s is %.1f %% full after %v: %s"
	text := newText(format, "unknown %d\n", 81.26, time.Minute, newText("unknown"))
	require.Equal(t, "unknown %d  is 81.3 % full after 1m0s: unknown", text.In(func(s string) string { return s }))
	translations := map[string]string{format: "%[4]s %[3]v %.1[2]f%% %[1]s", "unknown": "未知", "%dm%ss": "%d 分 %s 秒"}
	require.Equal(t, "未知 1 分 0 秒 81.3% unknown %d ", text.In(func(s string) string { return translations[s] }))
}

func TestTheNextLeaderCanTranslateAFinding(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		w.evaluate(&sample.Sample{Replicas: []sample.Replica{{Node: "n", Shard: "a", DamagedBytes: 7}}})
		changes, _ := w.unsaved()
		require.NoError(t, w.records.WriteAll(t.Context(), changes...))
		w.leading.Store(nil)
		a, err := w.Get(operator, key{Damage, "n"}.id())
		require.NoError(t, err)
		require.Equal(t, "分片 a on node n has 7 damaged bytes and 0 unreadable records", a.Finding.In(strings.NewReplacer("Shard", "分片").Replace))
	})
}
