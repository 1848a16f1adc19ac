package commitlog

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// replica is one of several logs with the entries of textLog.
type replica struct {
	*Log
	fs vfs.FS
	at []message.Position
}

func newReplica(t *testing.T, fs vfs.FS) *replica {
	l, at := textLog(t, fs)
	settle(l)
	l.opts.Alone = false
	return &replica{l, fs, at}
}

// overwrite replaces the bytes of a span in the plain files of a log.
func overwrite(t testing.TB, o Options, pos message.Position, b []byte) {
	for len(b) > 0 {
		off := int64(pos) % o.SegmentBytes
		n := int(min(int64(len(b)), o.SegmentBytes-off))
		f, err := o.FS.OpenReadWrite(o.FS.PathJoin(o.Dir, segmentName(pos-message.Position(off))), vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.WriteAt(slices.Clone(b[:n]), off)
		require.NoError(t, errors.Join(err, f.Sync(), f.Close()))
		pos, b = pos+message.Position(n), b[n:]
	}
}

func (r *replica) damage(t *testing.T, pos message.Position, n int) {
	overwrite(t, r.opts, pos, bytes.Repeat([]byte{0xee}, n))
}

func (r *replica) peer(name string) Peer { return Peer{name, r.ReadForPeer} }

func failingPeer(err error) Peer {
	return Peer{"failing", func(context.Context, Span) ([]byte, error) { return nil, err }}
}

func (r *replica) with(peers ...Peer) Checker {
	return Checker{
		Sound: anyFrame, Found: func(d Damage) []Span { return []Span{d.Span} },
		Replicas: func() Replicas { return Replicas{Peers: peers, Committed: r.Written(), Term: 1} },
	}
}

// repair calls Repair, and returns whether damage stays pending.
func (r *replica) repair(t *testing.T, peers ...Peer) bool {
	pending, err := r.Repair(t.Context(), r.with(peers...))
	require.NoError(t, err)
	return pending
}

// failure reads an entry. It is either right or an error.
func (r *replica) failure(t *testing.T, i int) error {
	b, err := r.Read(nil, r.at[i], 1000)
	if err == nil {
		require.Equal(t, text(i), b, "entry %d", i)
	}
	return err
}

func (r *replica) requireWhole(t *testing.T) {
	t.Helper()
	for i := range r.at {
		require.NoError(t, r.failure(t, i), "entry %d", i)
	}
	report, err := Verify("log", r.fs, nil)
	require.NoError(t, err)
	require.Empty(t, report.Problems)
	require.Equal(t, textEntries, report.Frames[KindMessages])
	h := r.Health()
	require.Zero(t, h.PendingBytes+h.LostBytes)
}

func TestDamageOfAnySizeIsFetchedFromAPeer(t *testing.T) {
	peer := newReplica(t, vfs.NewMem())
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng, r := rand.New(rand.NewPCG(seed, 1)), newReplica(t, vfs.NewMem())
			for range 1 + rng.IntN(3) {
				b := payload(seed, 8<<rng.IntN(17))
				if rng.IntN(2) == 0 {
					clear(b)
				}
				pos := []message.Position{0, textSegment - 500, r.Tail() - 30, message.Position(rng.Int64N(int64(r.Tail())))}[min(rng.IntN(8), 3)]
				overwrite(t, r.opts, pos, b[:min(len(b), int(r.Tail()-pos))])
			}
			if seed%2 == 0 { // the readers find it
				for i := range r.at {
					if err := r.failure(t, i); err != nil {
						require.ErrorIs(t, err, ErrRepairing)
						require.False(t, r.repair(t, peer.peer("b")))
						require.NoError(t, r.failure(t, i))
					}
				}
			}
			require.NoError(t, r.Check(t.Context(), r.with(peer.peer("b"))))
			r.requireWhole(t)
			require.Positive(t, r.Health().Repairs)
		})
	}
}

func TestARepairIsCountedAndListed(t *testing.T) {
	r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
	r.damage(t, r.at[20]+10, 1100)
	require.ErrorIs(t, r.failure(t, 20), ErrRepairing)
	require.Len(t, r.DamageFound(), 1)
	require.False(t, r.repair(t, peer.peer("b")))
	h, want := r.Health(), Span{r.at[20] - HeaderSize, r.at[22] - HeaderSize}
	require.Equal(t, Health{Repairs: 1, RepairedBytes: int64(want.size()), Recent: []Repair{{want, r.pathOf(0), h.Recent[0].Time, "b"}}}, h)
}

func TestDamageIsLostOnlyIfEveryReplicaLacksIt(t *testing.T) {
	r, same, whole := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
	r.damage(t, r.at[20]+10, 2200)
	same.damage(t, r.at[21]+10, 20)
	behind := Peer{"behind", func(ctx context.Context, s Span) ([]byte, error) {
		return same.ReadForPeer(ctx, Span{s.From, s.From + 9})
	}}
	require.ErrorIs(t, r.failure(t, 21), ErrRepairing)
	for _, other := range []Peer{failingPeer(syscall.ECONNREFUSED), failingPeer(ErrDropped), behind} {
		require.True(t, r.repair(t, same.peer("b"), other))
		require.ErrorIs(t, r.failure(t, 21), ErrRepairing)
		require.NoError(t, errors.Join(r.failure(t, 20), r.failure(t, 22)), "the peer has the neighbours")
		require.Equal(t, []int64{1000 + HeaderSize, 0}, []int64{r.Health().PendingBytes, r.Health().LostBytes})
	}

	require.False(t, r.repair(t, same.peer("b")))
	require.ErrorIs(t, r.failure(t, 21), ErrDamaged)
	require.Equal(t, []int64{0, 1000 + HeaderSize}, []int64{r.Health().PendingBytes, r.Health().LostBytes})
	require.NoError(t, r.Check(t.Context(), r.with(failingPeer(syscall.ECONNREFUSED))))
	require.ErrorIs(t, r.failure(t, 21), ErrDamaged, "a loss holds up no reader again")

	require.NoError(t, r.Check(t.Context(), r.with(whole.peer("c"))))
	r.requireWhole(t)
}

func TestAFrameThatEachReplicaHasDamagedElsewhereIsRestored(t *testing.T) {
	var all []*replica
	for i := range message.Position(3) {
		all = append(all, newReplica(t, vfs.NewMem()))
		all[i].damage(t, all[i].at[20]-20+300*i, 100)
	}
	require.NoError(t, all[0].Check(t.Context(), all[0].with(all[1].peer("b"), all[2].peer("c"))))
	all[0].requireWhole(t)
}

func TestAPeerThatHangsDelaysNoRepair(t *testing.T) {
	r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
	r.damage(t, r.at[20], 50)
	hanging := Peer{"a", func(ctx context.Context, _ Span) ([]byte, error) { <-ctx.Done(); return nil, ctx.Err() }}
	require.NoError(t, r.Check(t.Context(), r.with(hanging, peer.peer("b"))))
	r.requireWhole(t)
}

func TestOnlyTheEntriesThatTheLogHadAreTakenFromAPeer(t *testing.T) {
	for name, change := range map[string]func(*Header){
		"a later term":  func(h *Header) { h.Term++ },
		"another index": func(h *Header) { h.Index++ },
		"a lost entry":  func(h *Header) { h.Flags |= FlagLost },
		"not committed": nil,
	} {
		t.Run(name, func(t *testing.T) {
			r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
			f, err := peer.FrameAt(r.at[20] - HeaderSize)
			require.NoError(t, err)
			how := r.with(peer.peer("b"))
			if change == nil {
				how.Replicas = func() Replicas { return Replicas{Peers: []Peer{peer.peer("b")}, Committed: f.Position, Term: 1} }
			} else {
				change(&f.Header)
				overwrite(t, peer.opts, f.Position, f.Append(nil))
			}
			r.damage(t, r.at[20], 50)
			require.NoError(t, r.Check(t.Context(), how))
			require.Zero(t, r.Health().Repairs)
			require.ErrorIs(t, r.failure(t, 20), map[bool]error{true: ErrDamaged, false: ErrRepairing}[name == "a lost entry"])
		})
	}
}

func TestACompressedSegmentIsRepairedFromACompressedOne(t *testing.T) {
	for _, when := range []string{"before", "after"} {
		t.Run("damaged "+when+" its compression", func(t *testing.T) {
			r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
			if when == "before" {
				r.damage(t, r.at[80], 50)
			}
			require.NoError(t, errors.Join(r.Compress(0, unpaced), peer.Compress(0, unpaced)))
			if when == "after" {
				editFile(t, r.fs, firstCompressed, func(b []byte) []byte { clear(b[30_000:][:pageBytes]); clear(b[len(b)-9000:]); return b })
			}
			require.ErrorIs(t, r.failure(t, 80), ErrRepairing)
			require.NoError(t, r.Check(t.Context(), r.with(peer.peer("b"))))
			r.requireWhole(t)
			require.NoError(t, r.Compress(0, unpaced))
			r.requireWhole(t)
		})
	}
}

// badSectors fails the reads of some pages of the first segment, until they are written as a whole.
type badSectors struct {
	vfs.FS
	mu    sync.Mutex
	pages []int64
}

type badSectorFile struct {
	vfs.File
	disk *badSectors
}

func (d *badSectors) wrap(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || d.PathBase(name) != segmentName(0) {
		return f, err
	}
	return badSectorFile{f, d}, nil
}

func (d *badSectors) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, o...)
	return d.wrap(name, f, err)
}

func (d *badSectors) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, o...)
	return d.wrap(name, f, err)
}

func (f badSectorFile) access(off int64, n int, writes bool) error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pages = slices.DeleteFunc(d.pages, func(page int64) bool { return writes && off <= page && page+pageBytes <= off+int64(n) })
	if slices.ContainsFunc(d.pages, func(page int64) bool { return off < page+pageBytes && page < off+int64(n) }) {
		return syscall.EIO
	}
	return nil
}

func (f badSectorFile) ReadAt(b []byte, off int64) (int, error) {
	if err := f.access(off, len(b), false); err != nil {
		return 0, err
	}
	return f.File.ReadAt(b, off)
}

func (f badSectorFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.access(off, len(b), true); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, off)
}

func TestPagesThatTheDiskCannotReadAreFetchedFromAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &badSectors{FS: vfs.NewMem()}
		r, peer := newReplica(t, disk), newReplica(t, vfs.NewMem())
		disk.pages = []int64{5 * pageBytes, 6 * pageBytes, textSegment - pageBytes}
		require.ErrorIs(t, r.failure(t, 21), ErrRepairing)

		require.ErrorIs(t, r.Iterate(0, func(Frame) error { return nil }), ErrRepairing)

		peer.damage(t, r.at[21], 50)
		require.NoError(t, peer.Check(t.Context(), peer.with(r.peer("a"))))
		require.ErrorIs(t, peer.failure(t, 21), ErrRepairing, "the error of another disk may pass")

		whole := newReplica(t, vfs.NewMem()).peer("c")
		require.False(t, r.repair(t, whole))
		require.Len(t, disk.pages, 1, "no reader has needed the last one")
		require.NoError(t, r.Check(t.Context(), r.with(whole)))
		require.Empty(t, disk.pages)
		r.requireWhole(t)
	})
}

func TestNoErrorOrPowerCutDuringARepairWidensTheDamage(t *testing.T) {
	peer := newReplica(t, vfs.NewMem())
	for _, compressed := range []bool{false, true} {
		for step, reached := int64(1), true; reached; step++ {
			mem := vfs.NewCrashableMem()
			var left atomic.Int64
			var cut *vfs.MemFS
			r := newReplica(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind.ReadOrWrite() == errorfs.OpIsRead || left.Load() <= 0 || left.Add(-1) > 0 {
					return nil
				}
				cut = mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(uint64(step), 0))})
				return syscall.ENOSPC
			})))
			r.damage(t, r.at[20], 10_000)
			if compressed {
				require.NoError(t, r.Compress(0, unpaced))
			}
			require.ErrorIs(t, r.failure(t, 20), ErrRepairing)
			left.Store(step)
			_, _ = r.Repair(t.Context(), r.with(peer.peer("b"))) // the injected error
			reached = left.Swap(0) == 0
			require.False(t, r.repair(t, peer.peer("b")), "step %d", step)
			r.requireWhole(t)
			if !reached {
				requireTexts(t, mem.CrashClone(vfs.CrashCloneCfg{}), textEntries)
				break
			}
			intact := 0
			require.NoError(t, Walk("log", cut, 0, func(string, Frame) error { intact++; return nil }))
			require.GreaterOrEqual(t, intact, textEntries-10, "step %d", step)
		}
	}
}

func TestReadersWaitForARepairOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
		r.damage(t, r.at[20], 50)
		var repairing sync.WaitGroup
		repairing.Go(func() {
			<-r.DamageFound()
			<-time.After(repairWait / 2)
			_, _ = r.Repair(t.Context(), r.with(peer.peer("b"))) // the reader shows the result
		})
		require.NoError(t, AwaitRepairs(func() error { return r.failure(t, 20) }))
		repairing.Wait()

		r.damage(t, r.at[40], 50)
		began := time.Now()
		for range 3 {
			require.ErrorIs(t, AwaitRepairs(func() error { return r.Iterate(0, func(Frame) error { return nil }) }), ErrRepairing)
			require.Equal(t, repairWait, time.Since(began))
		}
		require.Equal(t, began, r.Health().PendingSince)
	})
}

func TestAnExportWaitsForTheRepairOfWhatItSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
		r.damage(t, r.at[20], 50)
		go func() {
			<-r.DamageFound()
			_, _ = r.Repair(t.Context(), r.with(peer.peer("b"))) // the import shows the result
		}()
		var stream bytes.Buffer
		_, err := r.Export(gob.NewEncoder(&stream), 0, r.Tail())
		m := Importer{FS: vfs.NewMem(), Dir: "log", SegmentBytes: textSegment}
		require.NoError(t, errors.Join(err, m.Import(gob.NewDecoder(&stream)), m.Close()))
		requireTexts(t, m.FS, textEntries)
	})
}

func TestALogThatDoesNotOpenIsRepairedFromAPeer(t *testing.T) {
	r, peer := newReplica(t, vfs.NewMem()), newReplica(t, vfs.NewMem())
	require.NoError(t, r.Sync())
	add(t, r.Log, 1, textEntries+1, 10) // it promises that the others are synced
	require.NoError(t, errors.Join(r.Write(), r.Close()))
	r.damage(t, r.at[20], 5000)
	r.damage(t, textSegment-3000, 6000)
	o := textOptions(r.fs)
	o.Alone = false
	for range 3 { // the second damage has a part in each of two segments
		_, _, _, err := tryOpen(o, 0)
		damage, ok := errors.AsType[*CorruptError](err)
		require.True(t, ok, "%v", err)
		repaired, err := RepairClosed(t.Context(), o, damage.Position, []Peer{failingPeer(syscall.ECONNREFUSED)})
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.False(t, repaired)
		repaired, err = RepairClosed(t.Context(), o, damage.Position, []Peer{peer.peer("b")})
		require.NoError(t, err)
		require.True(t, repaired)
	}
	_, frames := open(t, o)
	require.Len(t, frames, textEntries+1)
}

func TestAMissingFileIsReportedAsDamage(t *testing.T) {
	r := newReplica(t, vfs.NewMem())
	require.NoError(t, r.fs.Remove("log/"+segmentName(textSegment)))
	require.ErrorAs(t, r.Check(t.Context(), r.with()), new(*CorruptError))
}

func FuzzBytesOfAPeer(f *testing.F) {
	l, at := textLog(f, vfs.NewMem())
	d := Damage{Span: Span{at[20] - HeaderSize, at[22] - HeaderSize}}
	original, err := l.ReadForPeer(f.Context(), d.Span)
	require.NoError(f, err)
	f.Add(original)
	f.Fuzz(func(t *testing.T, b []byte) {
		w := patchwork{fetcher: &fetcher{Replicas: Replicas{Term: 1}, log: l, damage: &d}, Span: d.Span, bytes: make([]byte, d.size())}
		w.take(b[:min(len(b), d.size())], "b")
		for _, p := range w.parts {
			require.True(t, d.contains(p.Span))
			_, why := checkHeader(w.bytes[p.From-d.From:], p.From, int64(textSegment-p.From))
			require.Empty(t, why)
		}
	})
}
