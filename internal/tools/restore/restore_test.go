package restore

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/archive"
	"github.com/metaqio/metaq/internal/usecases/backup"
)

func TestADeletedTopicComesBackAfterRetentionHasTakenTheStartOfTheLog(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.do("POST /topics", object{"name": "orders", "queues": 1}, nil)
	r.do("POST /topics/orders/messages?delay=24h", apiclient.Bytes("later"), nil)
	tooEarly := moment()
	r.fill(3)
	r.dropOld()
	first := r.backUp(p)
	require.Positive(t, first.Shards[0].Bases[0].Start)

	r.send("orders", "one", "two")
	between := moment()
	r.fill(1)
	r.send("orders", "three")
	beforeDeletion := moment()
	r.do("DELETE /topics/orders", nil, nil)
	r.dropOld()
	second := r.backUp(p)
	require.Len(t, second.Shards[0].Bases, 2)
	require.Empty(t, problems(t, p))

	for at, want := range map[time.Time][]string{between: {"one", "two"}, beforeDeletion: {"one", "two", "three"}} {
		back := restored(t, p, at)
		require.ElementsMatch(t, want, back.bodies("orders"))
		timers, err := apiclient.All[object](t.Context(), back.api, "/timers", 0)
		require.NoError(t, err)
		require.Len(t, timers, 1)
		var sent struct{ Offset int }
		back.do("POST /topics/orders/messages", apiclient.Bytes("next"), &sent)
		require.Len(t, want, sent.Offset)
	}
	_, exists := restored(t, p, time.Time{}).Broker().Topic("orders")
	require.False(t, exists)
	require.ErrorContains(t, restoreTo(t.Context(), vfs.NewMem(), p, "", tooEarly), "the next time that can be restored is")
	require.ErrorContains(t, restoreTo(t.Context(), vfs.NewMem(), p, "", time.Now().Add(time.Hour)), "create another backup first")
}

func TestALaterBackupCopiesOnlyWhatIsNewAndOldOnesCanGo(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.fill(3)
	r.backUp(p)
	end := r.Broker().Shard().Applied()
	r.send("orders", "one")
	second := r.backUp(p)
	require.Less(t, second.Copied, int64(r.Broker().Shard().Applied()-end)+2048) // and the note of the first backup
	var status struct {
		Newest     struct{ ID string }
		AgeSeconds *int `json:"age_seconds"`
	}
	r.do("GET /backups", nil, &status)
	require.Equal(t, second.ID(), status.Newest.ID)
	require.NotNil(t, status.AgeSeconds)

	r.send("orders", "two")
	r.fill(3)
	r.send("orders", "three")
	r.dropOld() // faster than backups are made
	last := r.backUp(p)
	deleted, err := (&archive.Archive{Store: p}).Prune(t.Context(), time.Now().Add(time.Hour))
	require.NoError(t, err)
	require.Equal(t, 2, deleted)
	files, err := p.List(t.Context(), "objects")
	require.NoError(t, err)
	_, stored := last.Size()
	for _, f := range files {
		stored -= f.Size
	}
	require.Zero(t, stored)
	require.Equal(t, []string{"three"}, restored(t, p, time.Time{}).bodies("orders"))
}

// clockAhead dates the cuts of a server a day ahead.
type clockAhead struct{ apiclient.Doer }

func (c clockAhead) Do(ctx context.Context, method, path string, in, out any) error {
	err := c.Doer.Do(ctx, method, path, in, out)
	if cut, ok := out.(*backup.Cut); ok {
		cut.Time = cut.Time.Add(24 * time.Hour)
	}
	return err
}

func TestTheLastBackupIsTheNewestAlsoAfterAClockWasAhead(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.send("orders", "one")
	_, err := (&archive.Archive{Store: p}).Create(t.Context(), archive.NewServer(clockAhead{r.api}, 0, time.Minute))
	require.ErrorContains(t, err, "is complete, but the server has not noted it")
	r.send("orders", "two")
	_, err = r.tryBackup(p)
	require.NoError(t, err)
	require.Equal(t, []string{"one", "two"}, restored(t, p, time.Time{}).bodies("orders"))
}

// staleBase answers the first request for a base like a new leader whose retention is behind.
type staleBase struct {
	apiclient.Doer
	base bytes.Buffer
}

func (s *staleBase) Do(ctx context.Context, method, path string, in, out any) error {
	if strings.HasSuffix(path, "/base") && s.base.Len() > 0 {
		return out.(apiclient.Reading)(&s.base)
	}
	return s.Doer.Do(ctx, method, path, in, out)
}

func TestABaseFromALeaderWithALongerLogDoesNotDamageTheBackup(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.fill(3)
	r.dropOld()
	api := &staleBase{Doer: r.api}
	require.NoError(t, r.Broker().Shard().WriteBase(&api.base))
	for range 2 {
		r.backUp(p)
		r.fill(1)
		r.dropOld()
	}
	r.send("orders", "one")
	_, err := (&archive.Archive{Store: p}).Create(t.Context(), archive.NewServer(api, 0, time.Minute))
	require.NoError(t, err)
	require.Zero(t, api.base.Len())
	require.Empty(t, problems(t, p))
	require.Equal(t, []string{"one"}, restored(t, p, time.Time{}).bodies("orders"))
}

// hooked is a place that calls a function before each Put.
type hooked struct {
	objectstore.Store
	put func(name string)
}

func (h hooked) Put(ctx context.Context, name string, content []byte) error {
	h.put(name)
	return h.Store.Put(ctx, name, content)
}

func TestRetentionMayOvertakeABackup(t *testing.T) {
	t.Parallel()
	r, p, dropped := start(t, vfs.NewMem()), newPlace(), false
	r.fill(4)
	r.send("orders", "one")
	r.backUp(hooked{p, func(string) {
		if !dropped {
			dropped = true
			r.dropOld()
		}
	}})
	require.Equal(t, []string{"one"}, restored(t, p, time.Time{}).bodies("orders"))
}

func TestARestoredServerGoesOnInThePlaceAndAStrangerIsRefused(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.send("orders", "one")
	fork := moment()
	r.send("orders", "old")
	old := r.backUp(p)
	back := restored(t, p, fork)
	back.send("orders", "new", "newer")
	back.backUp(p)
	require.ElementsMatch(t, []string{"one", "new", "newer"}, restored(t, p, time.Time{}).bodies("orders"))
	require.ElementsMatch(t, []string{"one", "old"}, restored(t, p, old.Time).bodies("orders"))

	_, err := start(t, vfs.NewMem()).tryBackup(p)
	require.ErrorContains(t, err, "has the backups of another cluster")
}

// failFrom fails the nth operation that writes, and all later ones.
func failFrom(disk vfs.FS, n int64, err error) vfs.FS {
	var count atomic.Int64
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && count.Add(1) >= n {
			return err
		}
		return nil
	}))
}

func TestABackupGoesOnAfterAFullDiskAndAPowerCutAtAnyPoint(t *testing.T) {
	t.Parallel()
	r := start(t, vfs.NewMem())
	r.fill(2)
	r.send("orders", "one")
	resumed := 0
	for n := int64(1); ; n++ {
		disk := vfs.NewCrashableMem()
		_, failure := r.tryBackup(objectstore.Folder(failFrom(disk, n, syscall.ENOSPC), "place"))
		p := objectstore.Folder(disk.CrashClone(vfs.CrashCloneCfg{}), "place")
		if failure == nil {
			require.Equal(t, []string{"one"}, restored(t, p, time.Time{}).bodies("orders"))
			break
		}
		require.ErrorIs(t, failure, syscall.ENOSPC)
		require.Regexp(t, "has no backup|has only an unfinished backup", restoreTo(t.Context(), vfs.NewMem(), p, "", time.Time{}))
		if r.backUp(p).Copied < 1<<20 {
			resumed++
		}
		require.Empty(t, problems(t, p))
	}
	require.Positive(t, resumed)
}

func TestARestoreGoesOnAfterAPowerCutAtAnyPoint(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.fill(3)
	r.dropOld()
	r.send("orders", "one")
	r.backUp(p)
	disk, cuts := vfs.NewCrashableMem(), make(chan *vfs.MemFS, 1000)
	var count atomic.Int64
	require.NoError(t, restoreTo(t.Context(), errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRename || op.Kind == errorfs.OpFileSync && count.Add(1)%3 == 0 {
			cuts <- disk.CrashClone(vfs.CrashCloneCfg{})
		}
		return nil
	})), p, "", time.Time{}))
	close(cuts)
	require.Greater(t, len(cuts), 10)
	for cut := range cuts {
		require.NoError(t, restoreTo(t.Context(), cut, p, "", time.Time{}))
		back := start(t, cut)
		require.Equal(t, []string{"one"}, back.bodies("orders"))
		back.stop()
	}

	for n := range int64(12) {
		full := vfs.NewMem()
		require.ErrorIs(t, restoreTo(t.Context(), failFrom(full, 1+2*n, syscall.EIO), p, "", time.Time{}), syscall.EIO)
		require.NoError(t, restoreTo(t.Context(), full, p, "", time.Time{}))
	}
}

func TestDamageIsFoundRefusedAndMended(t *testing.T) {
	t.Parallel()
	r, p, ctx, folder := start(t, vfs.NewMem()), newPlace(), t.Context(), t.TempDir()
	r.fill(2)
	made := r.backUp(p)
	object, manifest := "objects/"+made.Shards[0].Log[1].SHA256, "backups/"+made.ID()+".json"
	flip := func(name string) (undo func()) {
		good, err := p.Get(ctx, name, 1<<30)
		require.NoError(t, err)
		bad := []byte(string(good))
		bad[len(bad)/2] ^= 1
		require.NoError(t, p.Put(ctx, name, bad))
		return func() { require.NoError(t, p.Put(ctx, name, good)) }
	}
	restore := func(at time.Time) error {
		plan, err := (&archive.Archive{Store: p}).Plan(ctx, made.ID(), at)
		if err == nil {
			_, err = Run(ctx, plan, Options{Folder: folder})
		}
		return err
	}
	undo := flip(manifest)
	require.Contains(t, strings.Join(problems(t, p), ""), manifest)
	require.ErrorIs(t, restore(time.Time{}), archive.ErrDamaged)
	undo()

	flip(object)
	require.Contains(t, strings.Join(problems(t, p), ""), object+" does not have the content")
	require.ErrorContains(t, restore(time.Time{}), object)
	_, err := daemon.OpenData(folder)
	require.ErrorContains(t, err, "is unfinished: repeat `metaq backup restore`")
	require.ErrorContains(t, restore(made.Time.Add(-time.Millisecond)), "has an unfinished restore of backup "+made.ID())

	require.NoError(t, p.Delete(ctx, object))
	require.Contains(t, strings.Join(problems(t, p), ""), object+" is missing")
	r.backUp(p)
	require.Empty(t, problems(t, p))
	require.NoError(t, restore(time.Time{}))

	node, err := os.ReadFile(filepath.Join(folder, "node"))
	require.NoError(t, err)
	require.ErrorContains(t, restore(time.Time{}), "a restore never overwrites data")
	after, err := os.ReadFile(filepath.Join(folder, "node"))
	require.NoError(t, err)
	require.Equal(t, node, after)
}

func TestAPositionInsideAnEntryIsNotReportedAsDamage(t *testing.T) {
	t.Parallel()
	r := start(t, vfs.NewMem())
	r.send("orders", "one")
	err := r.api.Do(t.Context(), http.MethodPost, "/backups/broker-a/log", map[string]int{"from": 1, "to": 1 << 20}, nil)
	require.ErrorContains(t, err, "no entry of shard broker-a begins at position 1")
}

func TestACopyIsMarkedAndLeavesThePlaceOfALivingOriginalAlone(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	made := r.backUp(p)
	require.ErrorContains(t, r.api.Do(t.Context(), http.MethodPost, "/backups/release", object{}, nil), "was not restored")
	back := restored(t, p, time.Time{})
	var status health.Status
	back.do("GET /cluster", nil, &status)
	require.True(t, status.Restored.AwaitsRelease())
	require.Equal(t, made.Time, status.Restored.At)

	r.backUp(p)
	_, err := back.tryBackup(p)
	require.ErrorContains(t, err, "the server is a restored copy")
	back.do("POST /backups/release", object{}, nil)
	back.backUp(p)
}

func TestARestoreToATimePrefersAWholeBackup(t *testing.T) {
	t.Parallel()
	r, p := start(t, vfs.NewMem()), newPlace()
	r.send("orders", "one")
	at := moment()
	first := r.backUp(p)
	require.NoError(t, p.Delete(t.Context(), "objects/"+first.Shards[0].Log[0].SHA256))
	r.send("orders", "two")
	r.backUp(p)
	plan, err := (&archive.Archive{Store: p}).Plan(t.Context(), "", at)
	require.NoError(t, err)
	require.Equal(t, []string{first.ID()}, plan.Damaged)
	require.Equal(t, []string{"one"}, restored(t, p, at).bodies("orders"))
}
