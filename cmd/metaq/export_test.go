package main

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/bodies"
	"github.com/metaqio/metaq/internal/tools/export"
	"github.com/metaqio/metaq/internal/tools/export/table"
)

func parquetFiles(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join(dir, "date=*", "hour=*", "*.parquet"))
	require.NoError(t, err)
	return files
}

// exported returns the rows by their ID, without their places.
func exported(t *testing.T, dir string) map[string]table.Message {
	rows := map[string]table.Message{}
	for _, name := range parquetFiles(t, dir) {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		file, err := table.NewReader(bytes.NewReader(content), int64(len(content)))
		require.NoError(t, err)
		for m, err := file.Next(); !errors.Is(err, io.EOF); m, err = file.Next() {
			require.NoError(t, err)
			require.NotContains(t, rows, m.ID)
			m.Shard, m.Queue = "", 0
			rows[m.ID] = m
		}
	}
	return rows
}

func TestAReplayedExportHasTheSameMessages(t *testing.T) {
	l, first, second, stored := startLive(t), t.TempDir(), t.TempDir(), t.TempDir()
	l.ok("topic create orders --queues 4")
	l.ok("topic create again --queues 3")
	store, err := bodies.Dir(stored)
	require.NoError(t, err)
	large := make([]byte, 5<<20)
	rand.Read(large)
	want := map[string]table.Message{}
	send := func(messages []*client.Message, options ...client.Option) {
		c, err := client.New(l.server, append(options, client.WithLogger(nil), client.WithTimeout(time.Minute))...)
		require.NoError(t, err)
		defer c.Shutdown(t.Context())
		p, err := c.Producer(client.LargeBodies(1<<20), client.SendLimit(time.Minute))
		require.NoError(t, err)
		for _, m := range messages {
			m.Topic = "orders"
			sent, err := p.Send(t.Context(), m)
			require.NoError(t, err)
			row := table.Message{ID: sent.ID, Tag: m.Tag, Keys: m.Keys, Flag: m.Flag, Body: m.Body}
			if m.OrderKey != "" {
				row.Properties = [][2]string{{"__SHARDINGKEY", m.OrderKey}, {"客户", m.Properties["客户"]}}
			}
			want[sent.ID] = row
		}
	}
	messages := []*client.Message{{Body: []byte("delayed"), Delay: time.Millisecond}, {Body: bytes.Repeat([]byte("compressed"), 1<<16)}, {Body: large}}
	for i := range 40 {
		messages = append(messages, &client.Message{
			Body: fmt.Append(nil, i), Tag: "paid", Keys: []string{fmt.Sprint("k", i), "all"}, Flag: int32(i), OrderKey: "one", Properties: map[string]string{"客户": "a=b c"},
		})
	}
	send(messages)
	send([]*client.Message{{Body: large[:2<<20]}}, client.WithBodyStore(store))
	l.ok(fmt.Sprint("message tail -t orders --from earliest -c ", len(want))) // waits for the delayed one

	fails(t, "name its folder or bucket with --bodies", "", "export parquet -t orders --to "+first+" -s "+l.server)
	l.ok("export parquet -t orders --to " + first + " --bodies " + stored)
	require.Equal(t, want, exported(t, first))
	l.ok("message send -t again --batch 8 --from-parquet " + first)
	var status export.Status
	l.json("export parquet -t again --compression zstd --to "+second, &status)
	require.EqualValues(t, len(want), status.Messages)
	require.Equal(t, want, exported(t, second))
	ordered := strings.Fields(l.ok("message tail -t again --from earliest --tag paid -c 40 --raw"))
	require.True(t, slices.IsSortedFunc(ordered, func(a, b string) int { return strings.Compare(fmt.Sprintf("%2s", a), fmt.Sprintf("%2s", b)) }), ordered)

	lacking := t.TempDir()
	fails(t, "the export lacks 1 message", "", "export parquet -t orders --to "+lacking+" --bodies "+t.TempDir()+" -s "+l.server)
	require.Contains(t, succeeds(t, "", "message send -t third --from-parquet "+lacking+" -s "+l.server), "it has no body")
}

func TestAReplayGoesOnAfterADamagedFile(t *testing.T) {
	l, dir := startLive(t), t.TempDir()
	for range 3 {
		l.ok("message send -t orders -b x -c 10")
		l.ok("export parquet -t orders --to " + dir)
	}
	files, replay := parquetFiles(t, dir), "message send -t again -s "+l.server+" --from-parquet "
	last := files[len(files)-1]
	content, err := os.ReadFile(last)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(last, content[:len(content)/2], 0o600))
	_, err = runLine("", replay+dir)
	require.ErrorContains(t, err, filepath.Base(last)+": the file is damaged")
	_, skip, _ := strings.Cut(err.Error(), ", add ")
	skip, _, _ = strings.Cut(skip, "\n")
	require.NoError(t, os.WriteFile(last, content, 0o600))
	succeeds(t, "", replay+dir+" "+skip)
	again := t.TempDir()
	l.ok("export parquet -t again --to " + again)
	require.Equal(t, exported(t, dir), exported(t, again))

	began := time.Now()
	require.Contains(t, succeeds(t, "", replay+dir+" --rate 100"), "30 messages sent")
	require.GreaterOrEqual(t, time.Since(began), 290*time.Millisecond)
	require.Contains(t, succeeds(t, "", replay+last), "messages sent")
	fails(t, "30 rows, fewer than --skip", "", replay+dir+" --skip 31")
	fails(t, "has no .parquet file", "", replay+t.TempDir())
	fails(t, "exclude each other", "", replay+dir+" --tag a")
}

func TestWrongExportsAreExplained(t *testing.T) {
	l, dir := startLive(t), t.TempDir()
	l.ok("topic create orders")
	for flags, why := range map[string]string{
		"--from 1h --until 2h": "--until has to be after --from", "--from 2999-01-01": "in the future", "--filter a>": "--filter", "--filter=": "is empty",
		"--interval 5s": "needs --follow", "--compression lzo": "snappy, zstd, none", "--file-size 1KiB": "64KiB to 4GiB", "--to ftp://x/y": "s3://BUCKET",
		"--topic nowhere": `there is no topic "nowhere"`, "--bodies " + filepath.Join(dir, "none"): "--bodies", "--to " + l.data: "export to an empty folder",
	} {
		fails(t, why, "", "export parquet -t orders --to "+dir+" -s "+l.server+" "+flags)
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
}
