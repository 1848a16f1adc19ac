package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

// crashed is a copy of a server's folder, taken while it runs: what a killed one leaves.
func (l *live) crashed() string {
	dir := filepath.Join(l.t.TempDir(), "data")
	require.NoError(l.t, os.CopyFS(dir, os.DirFS(l.data)))
	return dir
}

// on starts a server on a folder. err is why it does not start.
func on(t *testing.T, dir string) (l *live, err error) {
	s := settingsFor(t, t.TempDir())
	s.Data, s.SegmentBytes = dir, 1<<20
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- serveQuietly(ctx, s) }()
	ready, err := awaitReadyOrEnd(s.ReadyFile, done)
	if err != nil {
		cancel()
		return nil, err
	}
	stopped := false
	l = &live{t: t, data: dir, stop: func() {
		if !stopped {
			stopped = true
			cancel()
			require.NoError(t, <-done)
		}
	}}
	t.Cleanup(l.stop)
	l.server, _ = ready["nameserver"].(string)
	return l, nil
}

// overwriteText writes over the first place of a log that has a text.
func overwriteText(t *testing.T, dir, text, with string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*", "log", "0*.log"))
	require.NoError(t, err)
	f, err := os.OpenFile(names[0], os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	front := make([]byte, 1<<20)
	_, err = f.ReadAt(front, 0)
	require.NoError(t, err)
	at := bytes.Index(front, []byte(text))
	require.Positive(t, at)
	_, err = f.WriteAt([]byte(with), int64(at))
	require.NoError(t, err)
}

// bodies are those of a topic's messages, in order.
func (l *live) bodies(topic string) (all []string) {
	var got []struct{ Body string }
	l.json("message get --from earliest --count 1000 --topic "+topic, &got)
	for _, m := range got {
		all = append(all, m.Body)
	}
	return all
}

func TestADamagedLogIsRepaired(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) { s.SegmentBytes = 1 << 20 })
	l.ok("topic create orders --queues 1")
	var want []string
	for i := range 20 {
		body := fmt.Sprintf("message-%02d", i)
		l.ok("message send --topic orders --body " + body)
		if i != 7 {
			want = append(want, body)
		}
	}
	dir := l.crashed()
	code, _, stderr := metaq("log", "repair", l.data, "--dry-run")
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "is in use by process")
	l.stop()

	code, stdout, stderr := metaq("log", "repair", dir, "--yes")
	require.Equal(t, exitDone, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "nothing is damaged")

	overwriteText(t, dir, "message-07", "xxxxxxxxxx")
	_, err := on(t, dir)
	require.Error(t, err)
	require.ErrorContains(t, err, "metaq log repair")

	code, _, stderr = metaq("log", "repair", dir)
	require.Equal(t, exitUsage, code)
	require.Contains(t, stderr, "add --yes")
	code, stdout, _ = metaq("log", "repair", dir, "--dry-run")
	require.Equal(t, exitDone, code)
	require.Contains(t, stdout, "orders queue 0 offset 7")
	code, stdout, _ = metaq("log", "verify", dir)
	require.Equal(t, exitFailed, code, "nothing was changed")
	require.Contains(t, stdout, "orders queue 0 offset 7")

	var done []doctor.Repair
	code, stdout, stderr = metaq("log", "repair", dir, "--yes", "--output", "json")
	require.Equal(t, exitDone, code, stderr)
	require.NoError(t, json.Unmarshal([]byte(stdout), &done))
	require.True(t, done[0].Repaired)
	require.EqualValues(t, 1, done[0].Gaps[0].Entries)
	require.Equal(t, []shard.Lost{{Topic: "orders", From: 7, To: 8}}, done[0].Gaps[0].Lost)
	kept, err := os.ReadFile(done[0].Copies[0])
	require.NoError(t, err)
	require.Contains(t, string(kept), "xxxxxxxxxx")
	code, _, stderr = metaq("log", "verify", dir)
	require.Equal(t, exitDone, code, stderr)

	l, err = on(t, dir)
	require.NoError(t, err)
	require.Equal(t, want, l.bodies("orders"))
	l.ok("message send --topic orders --body later")
	require.Equal(t, append(want, "later"), l.bodies("orders"))
}

func TestOneWrongByteCostsNothing(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) { s.SegmentBytes = 1 << 20 })
	l.ok("topic create orders --queues 1")
	l.ok("message send --topic orders --body first --count 3")
	l.ok("message send --topic orders --body second --count 3")
	dir := l.crashed()
	l.stop()
	overwriteText(t, dir, "first", "f1")
	if l, err := on(t, dir); err == nil { // it was put back at once
		l.stop()
	}
	code, _, stderr := metaq("log", "repair", dir, "--yes")
	require.Equal(t, exitDone, code, stderr)
	l, err := on(t, dir)
	require.NoError(t, err)
	require.Equal(t, strings.Fields("first first first second second second"), l.bodies("orders"))
}

func TestAMessageThatGoesBadIsPassedOver(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) { s.CheckBytesPerSecond, s.RingBytes = 4<<30, 1<<20 })
	l.ok("topic create orders --queues 1")
	var want []string
	for i := range 20 {
		body := fmt.Sprintf("message-%02d", i)
		l.ok("message send --topic orders --body " + body)
		if i != 7 {
			want = append(want, body)
		}
	}
	l.ok("topic create later --queues 1")
	l.ok("message send --topic later --count 24 --body " + strings.Repeat("x", 50_000)) // the ring is full of this
	overwriteText(t, l.data, "message-07", "xxxxxxxxxx")
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for { // until the check has found it, clients are given what the disk has, and refuse it
		if code, _, _ := metaq("message", "get", "--topic", "orders", "--from", "earliest", "--count", "20", "--server", l.server); code == exitDone {
			break
		}
		select {
		case <-tick.C:
		case <-t.Context().Done():
			t.Fatal("the damage was not found")
		}
	}
	require.Equal(t, want, l.bodies("orders"))
}
