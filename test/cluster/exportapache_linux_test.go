//go:build apache

package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/export/table"
)

// TestExportFromApache exports a topic of two brokers as a consumer group, replays the files there, and exports the copy.
func TestExportFromApache(t *testing.T) {
	s := startSource(t, apache5, sourceLock{}, brokerA, brokerB)
	s.createTopics(4, "orders", "again")
	ask := func(line string) string {
		out, err := command(t.Context(), binary, strings.Fields(line+" --timeout 30s --server "+apacheNames)...).CombinedOutput()
		require.NoError(t, err, "%s: %s", line, out)
		require.NotContains(t, string(out), "warning", line)
		return string(out)
	}
	await := func(topic string, messages int) { // Apache indexes a message after its answer
		ask(fmt.Sprintf("message tail --topic %s --from earliest --count %d", topic, messages))
	}
	first, second := t.TempDir(), t.TempDir()
	for round := range 2 {
		ask(fmt.Sprintf("message send --topic orders --body b%d --tag t%[1]d --key k --property p=%[1]d --count 500 --quiet", round))
		await("orders", 500*(round+1))
		ask("export parquet --topic orders --from 2020-01-01 --group lake --to " + first)
	}
	require.Contains(t, ask("group progress lake"), "orders")
	ask("message send --topic again --from-parquet " + first)
	await("again", 1000)
	ask("export parquet --topic again --to " + second)
	rows := rowsByID(t, first)
	require.Len(t, rows, 1000)
	require.Equal(t, rows, rowsByID(t, second))
}

func rowsByID(t *testing.T, dir string) map[string]table.Message {
	rows := map[string]table.Message{}
	files, err := filepath.Glob(dir + "/*/*/*.parquet")
	require.NoError(t, err)
	for _, name := range files {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		file, err := table.NewReader(bytes.NewReader(content), int64(len(content)))
		require.NoError(t, err)
		for m, err := file.Next(); !errors.Is(err, io.EOF); m, err = file.Next() {
			require.NoError(t, err)
			require.NotContains(t, rows, m.ID)
			rows[m.ID] = m
		}
	}
	return rows
}
