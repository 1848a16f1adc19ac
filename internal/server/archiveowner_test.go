package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
)

// archiveRig is a folder, and a server whose topic audit has objects there.
type archiveRig struct {
	*configured
	folder string
}

func startWithObjects(t *testing.T) archiveRig {
	t.Parallel()
	r := archiveRig{folder: t.TempDir()}
	r.configured = startConfigured(t, nil, r.conf())
	require.NoError(t, r.putKept("audit", "forever"))
	r.archiveMore()
	return r
}

func (r archiveRig) conf() string {
	return "retention-bytes=2MiB\narchive-grace=1s\narchive=" + filepath.ToSlash(r.folder)
}

func (r archiveRig) archiveMore() {
	r.t.Helper()
	before := r.Broker().Archive.Health().Objects
	r.fill("audit", 4)
	require.Eventually(r.t, func() bool { return r.Broker().Archive.Health().Objects > before }, time.Minute, 20*time.Millisecond)
}

func (r archiveRig) files(pattern string) []string {
	found, err := filepath.Glob(filepath.Join(r.folder, "*", "*", pattern))
	require.NoError(r.t, err)
	return found
}

// stopAndCopy returns a server on a copy of the data folder. Neither of the two runs.
func (r archiveRig) stopAndCopy() archiveRig {
	r.stop()
	c := &configured{t: r.t, data: r.t.TempDir(), file: filepath.Join(r.t.TempDir(), "broker.conf"), stop: func() {}}
	r.t.Cleanup(func() { c.stop() })
	require.NoError(r.t, os.CopyFS(c.data, os.DirFS(r.data)))
	return archiveRig{c, r.folder}
}

// awaitProblem waits for a problem with a text, or for none.
func (r archiveRig) awaitProblem(text string) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		problem := r.Broker().Archive.Health().Problem
		return strings.Contains(problem, text) && (text != "" || problem == "")
	}, time.Minute, 20*time.Millisecond, "the problem is to be %q", text)
}

func (r archiveRig) settle(disown bool) bool {
	r.t.Helper()
	settled, err := r.Broker().Archive.Settle(r.t.Context(), disown)
	require.NoError(r.t, err)
	return settled
}

func (r archiveRig) awaitRenewal(run func()) {
	r.t.Helper()
	name := r.files("owner*")[0]
	before, err := os.ReadFile(name)
	require.NoError(r.t, err)
	run()
	require.Eventually(r.t, func() bool { now, err := os.ReadFile(name); return err == nil && string(now) != string(before) }, time.Minute, 20*time.Millisecond)
}

func (r archiveRig) deleteTopic() {
	r.t.Helper()
	require.NoError(r.t, r.admin.DeleteTopic(r.t.Context(), "audit"))
}

func (r archiveRig) awaitNothingExpired() {
	r.t.Helper()
	require.Eventually(r.t, func() bool { return r.Broker().Archive.Health().Expired == 0 }, time.Minute, 20*time.Millisecond)
}

func TestACopyOfAServerLeavesTheOriginalsObjects(t *testing.T) {
	original := startWithObjects(t)
	second := original.stopAndCopy()
	objects := original.files("audit/*.mqa")
	original.awaitRenewal(func() { original.restart(original.conf()) })
	second.restart(second.conf())
	second.deleteTopic()
	second.awaitProblem(archiving.ErrStale.Error())
	require.True(t, second.Broker().Archive.Health().Unowned)
	require.False(t, original.settle(true), "an owner keeps its objects")

	require.True(t, second.settle(true))
	second.awaitProblem("")
	require.NoError(t, second.putKept("audit", "forever"))
	second.archiveMore()
	second.deleteTopic()
	second.awaitNothingExpired()
	require.Subset(t, original.files("audit/*.mqa"), objects)
	_, err := original.admin.Pull(t.Context(), admin.Queue{Topic: "audit", Broker: "broker-a"}, 0, 1, "*", 0)
	require.NoError(t, err)
	require.Empty(t, original.Broker().Archive.Health().Problem)
}

func TestAMovedServerDeletesNothingUntilItClaimsTheArchive(t *testing.T) {
	original := startWithObjects(t)
	moved := original.stopAndCopy()
	moved.restart(moved.conf())
	moved.awaitProblem(archiving.ErrMoved.Error())
	moved.archiveMore()
	require.True(t, moved.settle(false))
	moved.awaitProblem("")

	original.restart(original.conf())
	original.awaitProblem(archiving.ErrStale.Error())
	original.stop()
	moved.deleteTopic()
	moved.awaitNothingExpired()
	require.Eventually(t, func() bool { return len(moved.files("owner*")) == 0 }, time.Minute, 20*time.Millisecond)
}

func TestAWrongAddressStaysAProblemUntilAllObjectsAreReadable(t *testing.T) {
	right := startWithObjects(t)
	right.archiveMore()
	right.archiveMore()
	wrong := archiveRig{right.configured, t.TempDir()}
	wrong.restart(wrong.conf())
	wrong.fill("audit", 4)
	require.Eventually(t, func() bool { h := wrong.Broker().Archive.Health(); return h.Holds && h.Unowned }, time.Minute, 20*time.Millisecond)
	require.Empty(t, wrong.files("*"))
	_, err := wrong.Broker().Archive.Settle(t.Context(), false)
	require.ErrorIs(t, err, archiving.ErrElsewhere)

	wrong.stop()
	require.NoError(t, os.CopyFS(wrong.folder, os.DirFS(right.folder)))
	missing := wrong.files("audit/*.mqa")[:2]
	for _, name := range missing {
		require.NoError(t, os.Rename(name, name+".away"))
	}
	wrong.restart(wrong.conf())
	wrong.archiveMore()
	for _, name := range missing {
		wrong.awaitProblem(filepath.Base(name))
		require.NoError(t, os.Rename(name+".away", name))
	}
	wrong.awaitProblem("")
}
