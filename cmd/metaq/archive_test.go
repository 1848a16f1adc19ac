package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

// startArchiving has a topic audit with one queue, which is kept for ever, and a log that keeps two segments.
func startArchiving(t *testing.T) (l *live, folder string) {
	l = startLive(t, func(s *daemon.Settings) {
		s.SegmentBytes, s.RingBytes, s.CheckpointBytes, s.MaxMessageBytes = 1<<20, 4<<20, 1<<20, 64<<10
	})
	folder = filepath.Join(t.TempDir(), "archive")
	l.ok("cluster config retention-bytes=2MiB archive=" + folder)
	l.ok("topic create audit --queues 1 --attribute retention.time=forever")
	return l, folder
}

// sendOld sends a message to audit, and then so much else that retention wants to delete its segment.
func (l *live) sendOld(body string) {
	l.ok("message send -t audit --body " + body)
	l.ok("bench produce -t filler --count 1200 --size 3000")
}

func (l *live) awaitArchived(objects int) {
	l.t.Helper()
	require.Eventually(l.t, func() bool {
		var status archival.ArchiveStatus
		l.json("archive status", &status)
		return int(status.Shards[0].Objects) >= objects
	}, time.Minute, 20*time.Millisecond)
}

func TestTheArchiveIsVerifiedAndReadWithoutAServer(t *testing.T) {
	t.Parallel()
	l, folder := startArchiving(t)
	for i := range 2 {
		l.sendOld(fmt.Sprint("entry-", i))
		l.awaitArchived(i + 1)
	}
	require.Regexp(t, `audit +- +forever`, l.ok("archive topics"))
	require.Contains(t, l.ok("archive verify"), "2 objects with 2 messages")
	l.says(exitDone, "nothing was deleted", "archive give-up --yes")
	l.says(exitDone, "nothing was changed", "archive claim --yes")
	l.says(exitDone, "nothing was changed", "archive disown --yes")
	var found []admin.Message
	l.json("message get -t audit", &found)
	require.Len(t, found, 2)

	read := func(args ...string) (code int, bodies []string, stderr string) {
		code, stdout, stderr := metaq(append([]string{"archive", "read"}, args...)...)
		for line := range strings.Lines(stdout) {
			var m struct{ Body string }
			require.NoError(t, json.Unmarshal([]byte(line), &m))
			bodies = append(bodies, m.Body)
		}
		return code, bodies, stderr
	}
	_, bodies, _ := read(folder, "--topic", "audit")
	require.Equal(t, []string{"entry-0", "entry-1"}, bodies)
	_, _, stderr := read(folder, "--topic", "orders")
	require.Contains(t, stderr, "no objects of topic orders")

	objects, err := filepath.Glob(filepath.Join(folder, "*", "*", "audit", "*.mqa"))
	require.NoError(t, err)
	restored := filepath.Join(folder, "restored-copy")
	require.NoError(t, os.CopyFS(restored, os.DirFS(filepath.Join(objects[0], "..", "..", ".."))))
	_, bodies, _ = read(folder)
	require.Equal(t, []string{"entry-0", "entry-1"}, bodies)
	require.NoError(t, os.RemoveAll(restored))
	l.says(exitDone, "nothing was changed", "archive recover audit --yes")

	require.NoError(t, os.Truncate(objects[0], 40))
	code, bodies, stderr := read(folder)
	require.Equal(t, exitFailed, code)
	require.Equal(t, []string{"entry-1"}, bodies)
	require.Contains(t, stderr, filepath.Base(objects[0]))
	require.NoError(t, os.Remove(objects[1]))
	table := l.says(exitFailed, "2 of 2 objects are missing or damaged", "archive verify audit")
	for _, object := range objects {
		require.Contains(t, table, filepath.Base(object))
	}
}

func TestAnArchivedMessageIsFoundByItsKeyAndItsID(t *testing.T) {
	t.Parallel()
	l, _ := startArchiving(t)
	var sent []struct{ ID string }
	l.json("message send -t audit --key order-7 --body archived", &sent)
	for round, indexed := 1, make([]admin.Message, 1); len(indexed) > 0; round++ { // a checkpoint after the deletion of a segment drops its keys
		require.Less(t, round, 20)
		l.sendOld("other")
		l.awaitArchived(round)
		l.json("message get --key order-7", &indexed)
	}
	require.Contains(t, l.fails("message get "+sent[0].ID), "archive")
	require.Equal(t, "archived", l.ok("message get -t audit --raw "+sent[0].ID))
	require.Equal(t, "archived", l.ok("message get -t audit --raw --key order-7"))

	l.ok("message send -t audit --key order-7 --body logged")
	require.Equal(t, "archived\nlogged\n", l.ok("message get -t audit --raw --key order-7 --from earliest"))
	l.says(exitDone, "no messages", "message get -t audit --key order-8")
}

func TestMessagesThatTheArchiveCannotTakeStayUntilTheyAreGivenUp(t *testing.T) {
	t.Parallel()
	l, folder := startArchiving(t)
	require.NoError(t, os.RemoveAll(folder))
	require.NoError(t, os.WriteFile(folder, nil, 0o600))
	l.sendOld("entry")
	l.until("archive give-up --dry-run", "would be lost: 1 message of audit")
	l.until("archive status", "not a directory")
	require.Contains(t, l.ok("message get -t audit"), "entry")
	l.says(exitDone, "lost: 1 message of audit", "archive give-up --yes")
	require.Eventually(t, func() bool {
		var left []admin.Message
		l.json("message get -t audit", &left)
		return len(left) == 0
	}, 20*time.Second, 20*time.Millisecond)
}

func TestTheArchiveStaysSetUntilItsExpiredObjectsAreDeleted(t *testing.T) {
	t.Parallel()
	l, folder := startArchiving(t)
	l.ok("topic delete audit --yes")
	l.ok("topic create shop.audit --queues 1 --attribute retention.time=forever")
	l.ok("message send -t shop.audit --body entry")
	l.ok("bench produce -t filler --count 1200 --size 3000")
	l.awaitArchived(1)
	l.ok("topic delete shop.audit --yes")
	require.Contains(t, l.fails("cluster config archive=unset"), "expired objects are not deleted yet (1)")
	_, printed, _ := metaq("archive", "read", folder, "--topic", "shop.audit")
	require.Contains(t, printed, `"entry"`)

	l.ok("cluster config archive-grace=1s")
	require.Eventually(t, func() bool {
		var status archival.ArchiveStatus
		l.json("archive status", &status)
		return status.Shards[0].Expired == 0
	}, time.Minute, 20*time.Millisecond)
	l.ok("cluster config archive=unset")
}
