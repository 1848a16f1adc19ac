package alarm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func sampleOf(b sample.Binding, missing ...string) *sample.Sample {
	b.Name = "eu"
	return &sample.Sample{At: time.Now(), Bindings: []sample.Binding{b}, Missing: missing}
}

// calm judges a sample often enough to resolve an alarm.
func (w *watch) calm(s *sample.Sample) (told []string) {
	for range calmSamples {
		told = append(told, w.after(time.Minute, s)...)
	}
	return told
}

func TestAStoppedBindingFiresUntilAllShardsReportThatItRuns(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		require.Empty(t, w.calm(sampleOf(sample.Binding{Problem: "binding eu is paused", Paused: true})))

		stopped := sampleOf(sample.Binding{Owner: "ann", Problem: "its creator shop was removed"})
		require.Empty(t, w.after(time.Second, stopped), "an election stops copies for a moment")
		require.Equal(t, []string{"all firing eu"}, w.after(time.Minute, stopped))
		found := w.find(stopped)[key{BindingStopped, "eu"}]
		require.Equal(t, "Binding eu does not deliver: its creator shop was removed", found.summary)
		require.Equal(t, "ann", found.owner)

		require.NotContains(t, w.calm(sampleOf(sample.Binding{}, "broker-b")), "all resolved eu")
		require.Contains(t, w.calm(sampleOf(sample.Binding{})), "all resolved eu")
	})
}

func TestABindingWarnsBeforeRetentionAndCountsTheLossAfterwards(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		summary := func(s *sample.Sample) string { return w.find(s)[key{BindingRetention, "eu"}].summary }
		require.Empty(t, w.calm(sampleOf(sample.Binding{Lag: 7, RetentionUse: 0.4})))

		near := sampleOf(sample.Binding{Lag: 7, RetentionUse: 0.6, Problem: "binding eu is paused", Paused: true})
		require.Equal(t, []string{"all firing eu"}, w.after(time.Second, near))
		require.Equal(t, "The oldest message that waits for binding eu has used 60 % of its retention (lag 7)", summary(near))

		lost := sample.Binding{Lost: 7, LostAt: time.Now().UnixMilli()}
		require.Equal(t, "7 messages were deleted before binding eu had forwarded them", summary(sampleOf(lost)))
		require.Empty(t, w.calm(sampleOf(lost)), "the loss has ended the lag, but not the alarm")
		<-time.After(sample.Recent)
		require.Equal(t, []string{"all resolved eu"}, w.calm(sampleOf(lost)))
	})
}
