//go:build streaming

package streaming

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlinkGoesOnFromACheckpointAfterAKill(t *testing.T) {
	r := newRig(t, "words.in", "words.out")
	checkpoints, counts := filepath.Join(r.dir, "checkpoints"), map[string]int{}

	r.sendWords(counts, 1000)
	job := r.java("flink", "metaq.streaming.FlinkCount", r.broker, checkpoints)
	r.eventually(func() error { return r.committed("words.in", 1000) }) // Flink commits when a checkpoint is complete
	checkpoint := r.latestCheckpoint(checkpoints)[0]
	checkpointed := maps.Clone(counts)

	// The group's offsets pass those of the checkpoint, so the restored job has to seek back and write these records again.
	r.sendWords(counts, 300)
	r.eventually(func() error { return r.committed("words.in", 1300) })
	r.end(job, syscall.SIGKILL)
	want := runningCounts(nil, counts)

	r.sendWords(counts, 200)
	job = r.java("flink", "metaq.streaming.FlinkCount", r.broker, checkpoints, checkpoint)
	r.eventually(func() error { return r.committed("words.in", 1500) })
	r.end(job, syscall.SIGKILL)
	want = append(want, runningCounts(checkpointed, counts)...)

	var got []string
	for _, record := range r.output() {
		got = append(got, string(record.Value))
	}
	slices.Sort(want)
	slices.Sort(got)
	require.Equal(t, want, got)
}

// runningCounts returns the values that the job writes on its way from some counts to others.
func runningCounts(from, to map[string]int) (values []string) {
	for word, last := range to {
		for count := from[word] + 1; count <= last; count++ {
			values = append(values, fmt.Sprint(word, " ", count))
		}
	}
	return values
}

// latestCheckpoint returns one complete checkpoint, or none.
func (r *rig) latestCheckpoint(checkpoints string) []string {
	complete, err := filepath.Glob(filepath.Join(checkpoints, "*", "chk-*", "_metadata"))
	require.NoError(r.t, err)
	slices.SortFunc(complete, func(a, b string) int { return checkpointNumber(r.t, b) - checkpointNumber(r.t, a) })
	return complete[:min(len(complete), 1)]
}

func checkpointNumber(t *testing.T, metadata string) (n int) {
	_, err := fmt.Sscanf(filepath.Base(filepath.Dir(metadata)), "chk-%d", &n)
	require.NoError(t, err)
	return n
}
