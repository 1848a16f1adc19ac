package cluster_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These tests open what released programs have stored. testdata/README.md lists it.

func TestFoldersOfReleasedClustersOpenWhole(t *testing.T) {
	t.Parallel()
	first := firstContents(t)
	t.Run("e55e5b8", func(t *testing.T) { requireWhole(t, "e55e5b8", 5, first) })
	t.Run("52fa6c68", func(t *testing.T) { requireWhole(t, "52fa6c68", 11, first)[0].awaitStoredSpool() })
	withCompleteReleases(t, func(t *testing.T, name string, format int) {
		n := requireWhole(t, name, format, first)[0]
		n.awaitStoredSpool()
		require.Equal(t, len(n.read("pops"))-1, n.continueExport(t, name, "pops"))
		if format >= 19 {
			n.requireWaiting("--token-file", n.path("session"))
		}
	})
}

// withCompleteReleases runs a test for each release that has also stored backups, archives, exports and a single server.
func withCompleteReleases(t *testing.T, test func(t *testing.T, name string, format int)) {
	t.Run("29aaa797", func(t *testing.T) { test(t, "29aaa797", 18) })
	t.Run("42bd52d9", func(t *testing.T) { test(t, "42bd52d9", 19) })
}

func TestTheStoredBackupOfAReleasedClusterIsRestoredWhole(t *testing.T) {
	t.Parallel()
	first := firstContents(t)
	withCompleteReleases(t, func(t *testing.T, name string, format int) {
		g := group{restoreStored(t, name)}
		g.start("--set=join-nodes=1")
		g.requireContents(name, format, first)
		if format >= 19 {
			g[0].requireWaiting("--token-file", g[0].path("session"))
		}
	})
}

func TestTheDataOfAReleasedSingleServerOpenWhole(t *testing.T) {
	t.Parallel()
	withCompleteReleases(t, func(t *testing.T, release string, format int) {
		name := release + ".single"
		t.Run("backup", func(t *testing.T) {
			n := restoreStored(t, name)
			n.requireSingleServer()
			if format >= 19 {
				n.requireWaiting()
			}
		})
		t.Run("folder", func(t *testing.T) {
			n := unpackFolders(t, name, format)[0]
			n.requireSingleServer()
			n.requireArchiveWithoutServer()
			require.Zero(t, n.continueExport(t, name, "packed"))
			if format >= 19 {
				n.requireWaiting()
			}
		})
	})
}

func (n *node) awaitStoredSpool() {
	eventually(n.t, func() error { return errorUnless(len(n.read("available")) >= 3, "the spool is not delivered") })
	require.Equal(n.t, inFirstQueue("kept 0", "kept 1", "kept 2"), n.read("available"))
}

// inFirstQueue is the content of a topic that has these bodies in queue 0 of the first shard.
func inFirstQueue(bodies ...string) map[place]string {
	all := map[place]string{}
	for offset, body := range bodies {
		all[place{queue{"broker-a", 0}, int64(offset)}] = body
	}
	return all
}

// restoreStored verifies the backups with a name, and restores the newest one for a node that is not started.
func restoreStored(t *testing.T, name string) *node {
	n := newNode(t).withKafka().withAMQP()
	n.useArchiveOf(t, name)
	unpack(t, "testdata/"+name+".backups.tar.zst", n.path("backups"))
	n.runLocal("backup", "verify", "--from", n.path("backups"))
	n.runLocal("backup", "restore", "--from", n.path("backups"), "--data", n.path("data"))
	return n
}

// requireSingleServer starts the node, and reads from its archive, its compressed segments and its newest segment.
func (n *node) requireSingleServer() {
	segments, _ := filepath.Glob(n.path("data/broker-a/log/*"))
	require.NotEmpty(n.t, segments)
	require.NotRegexp(n.t, `^0+\b`, filepath.Base(segments[0]), "only the archive may have the first messages")
	n.start()
	n.awaitReady()
	for topic, count := range map[string]int{"archived": 800, "filler": 200} {
		want := inFirstQueue(slices.Repeat([]string{strings.Repeat(topic[:1], 50_000)}, count)...)
		require.True(n.t, maps.Equal(want, n.read(topic)), topic) // the difference would be too long to print
	}
	require.Equal(n.t, inFirstQueue("packed 0", "packed 1", "packed 2", "last"), n.read("packed"))
	n.requireKafka(queue{"broker-a", 1})
}

// requireArchiveWithoutServer expects as many messages in the archive's files as the server's catalog has.
func (n *node) requireArchiveWithoutServer() {
	count, body := 0, `"body":"`+strings.Repeat("a", 50_000)+`"`
	for line := range strings.Lines(n.runLocal("archive", "read", n.path("archive"), "--topic", "archived")) {
		require.Contains(n.t, line, fmt.Sprintf(`"offset":%d,`, count))
		require.Contains(n.t, line, body)
		count++
	}
	require.Regexp(n.t, fmt.Sprint(" with ", count, " messages .*all whole"), n.must("archive", "verify", "archived"))
}

// continueExport runs the stored export with a name again, and returns how many messages that adds. A replay must then have each message of the topic once.
func (n *node) continueExport(t *testing.T, name, topic string) int {
	folder := n.path("export")
	unpack(t, "testdata/"+name+".export.tar.zst", folder)
	state, err := os.ReadFile(filepath.Join(folder, "_export/export.json"))
	require.NoError(t, err)
	var export struct {
		FirstHour time.Time `json:"first_hour"`
	}
	require.NoError(t, json.Unmarshal(state, &export))
	until := export.FirstHour.Add(2 * time.Hour).Format(time.RFC3339) // or each hour until today would get a folder
	var added struct{ Messages int }
	require.NoError(t, json.Unmarshal([]byte(n.runOwn("", "export", "parquet", "--topic", topic, "--to", folder, "--until", until, "--output=json")), &added))

	target := newNode(t) // no election can repeat a send here
	target.start()
	target.putSingleQueues(topic)
	target.must("message", "send", "--topic", topic, "--from-parquet", folder)
	require.Equal(t, slices.Sorted(maps.Values(n.read(topic))), slices.Sorted(maps.Values(target.read(topic))))
	return added.Messages
}
